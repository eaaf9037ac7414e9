using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// A node's status, at most one tick out of date. A change of role or leader shows immediately. While nothing else changes, the leader's information
/// about its peers may be up to seven ticks old.
/// </summary>
public sealed class RaftNodeStatus
{
    /// <summary>This member's ID.</summary>
    public required NodeId NodeId { get; init; }

    /// <summary>The Raft status: role, term, leader, indexes and, on the leader, the progress of each peer.</summary>
    public required RaftStatus Raft { get; init; }

    /// <summary>The last entry that the state machine has applied.</summary>
    public required LogIndex Applied { get; init; }

    /// <summary>
    /// The log format that the group writes. It never decreases. <see cref="LogFormat.Machine"/> is the newest format in which a command may be
    /// proposed now (<see cref="NodeOptionsBase.FormatMax"/>).
    /// </summary>
    /// <value>Default 1.1.</value>
    public LogFormat ActiveFormat { get; init; } = LogFormat.First;

    /// <summary>The number of proposals in flight on this node.</summary>
    public required int PendingProposals { get; init; }

    /// <summary>The number of reads in flight on this node.</summary>
    public required int PendingReads { get; init; }

    /// <summary>
    /// Whether the member is repairing a damaged log from the other members. Meanwhile it takes no part in the quorum, and <see cref="Raft"/> shows
    /// only the position of its state machine.
    /// </summary>
    public bool IsRepairing { get; init; }

    /// <summary>
    /// Whether the state differs from the majority's and is being rebuilt from another member's. The member transfers leadership, rejects requests
    /// and takes no part in the quorum meanwhile. Also true on a former witness that awaits its rebuild, which votes for as long as it is needed.
    /// </summary>
    public bool IsRebuilding { get; init; }

    /// <summary>
    /// On the leader, whether the members' states differ and no majority agrees. Nothing is rebuilt then. The log has each member's digest (event
    /// 52).
    /// </summary>
    public bool IsStateDisputed { get; init; }

    /// <summary>
    /// Whether the member serves requests, has caught up with the leader and, if it is meant to vote, is a committed voter. A rollout may stop the
    /// next member once this one is ready.
    /// </summary>
    public bool IsReady => NotReadyReason is null;

    /// <summary>Why the member is not ready, or null if it is.</summary>
    public string? NotReadyReason { get => StopReason?.Message ?? field; init; }

    /// <summary>The cluster's health and fault tolerance, or null until a leader has reported them.</summary>
    public ClusterHealth? Health { get; init; }

    /// <summary>Whether the state holds only a part of a backup.</summary>
    internal bool IsPartiallyRestored { get; init; }

    /// <inheritdoc cref="Driver.NodeDriver.IsLeaderLinkCongested"/>
    internal bool IsLeaderLinkCongested { get; init; }

    /// <summary>The term in which this member leads, or null. A leader that has stopped or has no usable state must not act as the leader.</summary>
    internal Term? TermIfLeader => StopReason is null && !IsRebuilding && !IsPartiallyRestored && Raft.Role == Role.Leader ? Raft.Term : null;

    /// <summary>How many entries beyond its own commit index this member, as the leader of this term, has allowed a follower to commit.</summary>
    internal long UncommittedReportedCount => Math.Max(0, Raft.Reported.Value - Raft.Commit.Value);

    /// <summary>Why no leader can be elected, and the remedy. Null if no such reason is known.</summary>
    internal string? ElectionStallReason { get; init; }

    /// <summary>Why the node stopped, or null while it runs.</summary>
    public required RaftKvException? StopReason { get; init; }

    /// <summary>Whether the member is a witness, which votes but stores no data and rejects proposals and reads.</summary>
    public bool IsWitness => Raft.Configuration.IsWitness(NodeId);

    /// <inheritdoc cref="RaftStatus.WritesHaveOneCopy"/>
    public bool WritesHaveOneCopy => Raft.WritesHaveOneCopy;

    /// <summary>Returns the status of a member that has stopped since this one was published.</summary>
    internal RaftNodeStatus AsStopped(RaftKvException reason) => new()
    {
        NodeId = NodeId,
        Raft = Raft,
        Applied = Applied,
        ActiveFormat = ActiveFormat,
        PendingProposals = 0,
        PendingReads = 0,
        StopReason = StopReason ?? reason,
    };
}
