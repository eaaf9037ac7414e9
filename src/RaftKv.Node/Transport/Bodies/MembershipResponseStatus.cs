namespace RaftKv.Node.Transport;

/// <summary>The outcome of a membership request from another node. The numbers are part of the wire format.</summary>
internal enum MembershipResponseStatus : byte
{
    /// <summary>The change is committed.</summary>
    Done = 1,

    /// <summary>The receiver is not the leader, and changed nothing.</summary>
    NotLeader = 2,

    /// <summary>The change is invalid. Nothing was changed.</summary>
    Refused = 3,

    /// <summary>The leader timed out or stopped. Nothing was changed.</summary>
    NotDone = 4,

    /// <summary>The leader timed out or stopped, and the change may still take effect.</summary>
    Unknown = 5,

    /// <summary>The change would lose the quorum. Nothing was changed.</summary>
    Unhealthy = 6,

    /// <summary>The learner has not caught up. Nothing was changed.</summary>
    LearnerNotReady = 7,
}
