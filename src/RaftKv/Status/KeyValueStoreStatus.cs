using RaftKv.Raft;

namespace RaftKv;

/// <summary>A snapshot of a member's status, and of what it knows about its cluster.</summary>
public sealed class KeyValueStoreStatus
{
    /// <summary>This member's ID.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The member's Raft role.</summary>
    public required Role Role { get; init; }

    /// <summary>The current Raft term.</summary>
    public required Term Term { get; init; }

    /// <summary>The current leader, which may be this member. Null if no leader is known.</summary>
    public required NodeId? Leader { get; init; }

    /// <summary>The index of the last log entry that this member knows to be committed.</summary>
    public required LogIndex Committed { get; init; }

    /// <summary>The index of the last log entry that this member has applied.</summary>
    public required LogIndex Applied { get; init; }

    /// <summary>The current revision of the member's store. An empty store starts at 1.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest revision that can be read, or 0 if the store was never compacted.</summary>
    public required long CompactedRevision { get; init; }

    /// <summary>The size of the store's file, including free pages.</summary>
    /// <value>Bytes.</value>
    public long StoreBytes { get; init; }

    /// <summary>The part of the store's file that is in use.</summary>
    /// <value>Bytes. The rest is released gradually.</value>
    public long StoreBytesUsed { get; init; }

    /// <summary>A warning with advice, if old revisions take up most of the store and no retention is configured. Otherwise null.</summary>
    public string? HistoryWarning { get; init; }

    /// <summary>Why this member rejects puts, such as the quota, an alarm or a full disk; or null. The member stays ready meanwhile.</summary>
    public string? WriteRefusal { get; init; }

    /// <summary>
    /// Whether the member's store differs from the majority's. The member rejects requests until the store is rebuilt from another member.
    /// </summary>
    public bool IsRebuilding { get; init; }

    /// <inheritdoc cref="Node.RaftNodeStatus.IsReady"/>
    public bool IsReady => NotReadyReason is null;

    /// <inheritdoc cref="Node.RaftNodeStatus.NotReadyReason"/>
    public string? NotReadyReason { get; init; }

    /// <inheritdoc cref="RaftStatus.WritesHaveOneCopy"/>
    public bool WritesHaveOneCopy { get; init; }

    /// <inheritdoc cref="Node.RaftNodeStatus.Health"/>
    public Node.ClusterHealth? Health { get; init; }

    /// <inheritdoc cref="Node.RaftNode.Conflict"/>
    public string? Conflict { get; init; }

    /// <summary>The fault that stopped the member, or null while it is running.</summary>
    public Exception? Fault { get; init; }

    /// <summary>The node's status that this snapshot was made from, so that reports with more detail describe the same moment.</summary>
    internal Node.RaftNodeStatus? NodeStatus { get; init; }
}
