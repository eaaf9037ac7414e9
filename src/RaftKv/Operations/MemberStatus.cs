using RaftKv.Housekeeping;
using RaftKv.Raft;

namespace RaftKv.Operations;

/// <summary>A member's status report for operators, which is also available without a leader.</summary>
public sealed record MemberStatus
{
    /// <summary>The cluster's name.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The member's ID.</summary>
    public required long Member { get; init; }

    /// <inheritdoc cref="MemberOptionsBase.Zone"/>
    public string? Zone { get; init; }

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

    /// <summary>How many more voters can fail before the cluster loses its quorum. Null until a leader has reported it.</summary>
    public int? FailuresTolerated { get; init; }

    /// <summary>What is wrong with the cluster and what it is doing to recover. Null if the cluster is healthy.</summary>
    public string? Activity { get; init; }

    /// <summary>The kinds of the active alarms.</summary>
    public required IReadOnlyList<AlarmKind> Alarms { get; init; }

    /// <summary>The members that this member knows, sorted by ID.</summary>
    public required IReadOnlyList<MemberEntry> Members { get; init; }
}
