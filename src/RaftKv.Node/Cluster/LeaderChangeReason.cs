namespace RaftKv.Node;

/// <summary>Why the leader changed, as one member observed it.</summary>
public enum LeaderChangeReason : byte
{
    /// <summary>This member has just started and knew no leader before.</summary>
    Started = 1,

    /// <summary>The leader's process is gone, or the leader sent no heartbeat for an election timeout.</summary>
    LeaderSilent,

    /// <summary>This member was the leader and lost its quorum.</summary>
    QuorumLost,

    /// <summary>This member was the leader, and its disk made no progress for an election timeout.</summary>
    DiskStuck,

    /// <summary>
    /// An election began while the leader was reachable. Either the leader transferred leadership on request or at shutdown, or other members lost
    /// contact with it.
    /// </summary>
    HandedOver,

    /// <summary>This member has stopped. No change follows.</summary>
    MemberStopped,

    /// <summary>This member was the leader, its links held up the commits, and a quorum had faster links.</summary>
    LinksSlow,
}
