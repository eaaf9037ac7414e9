using RaftKv.Housekeeping;
using RaftKv.Raft;

namespace RaftKv.Operations;

/// <summary>What a member tells operators of itself and of its cluster. It needs no leader for that.</summary>
public sealed record MemberStatus
{
    /// <summary>The cluster's name.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The member's number.</summary>
    public required long Member { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Role"/>
    public required Role Role { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Term"/>
    public required long Term { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Leader"/>
    public long? Leader { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Committed"/>
    public required long Committed { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Applied"/>
    public required long Applied { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Revision"/>
    public required long Revision { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.StoreBytes"/>
    public required long StoreBytes { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.NotReadyReason"/>
    public string? NotReadyReason { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Conflict"/>
    public string? Conflict { get; init; }

    /// <inheritdoc cref="KeyValueStoreStatus.Fault"/>
    public string? Fault { get; init; }

    /// <summary>How many more voters may fail; null while no leader has said it.</summary>
    public int? FailuresTolerated { get; init; }

    /// <summary>What is amiss in the cluster and what is being done about it; null while it is not degraded.</summary>
    public string? Activity { get; init; }

    /// <summary>The kinds of the alarms that are on.</summary>
    public required IReadOnlyList<AlarmKind> Alarms { get; init; }

    /// <summary>All members as this one knows them, ascending by number.</summary>
    public required IReadOnlyList<MemberEntry> Members { get; init; }
}
