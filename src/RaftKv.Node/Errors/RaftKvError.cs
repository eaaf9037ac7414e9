namespace RaftKv;

/// <summary>Why an operation failed. <see cref="RaftKvException.Outcome"/> reports whether a write was applied.</summary>
public enum RaftKvError : byte
{
    /// <summary>No specific reason is available. See the message.</summary>
    Unspecified = 0,

    /// <summary>An option is missing or out of range. Nothing was changed. Correct the option and start again.</summary>
    InvalidOptions,

    /// <summary>The data directory belongs to another node or cluster. Nothing in it was changed.</summary>
    WrongDirectory,

    /// <summary>Another running process has locked the data directory.</summary>
    DirectoryLocked,

    /// <summary>The listen address is in use or cannot be bound.</summary>
    AddressUnavailable,

    /// <summary>Too many requests are pending. Retry after a pause.</summary>
    Busy,

    /// <summary>The command exceeds the size limit. Retrying cannot help.</summary>
    TooLarge,

    /// <summary>No leader was known before the deadline. Retry, or check the other members.</summary>
    NoLeader,

    /// <summary>The deadline passed.</summary>
    Timeout,

    /// <summary>The node was stopped.</summary>
    Stopped,

    /// <summary>The node hit an unrecoverable error; see the inner exception. Restart the node.</summary>
    Faulted,

    /// <summary>Stored data is damaged, or the device failed. The inner exception includes the file and the offset.</summary>
    Storage,

    /// <summary>Only the leader can do this. Send the request to <see cref="RaftKvException.LeaderHint"/>.</summary>
    NotLeader,

    /// <summary>The target member cannot be the leader, or already is.</summary>
    InvalidTarget,

    /// <summary>The membership change is invalid; see the message. Retrying cannot help.</summary>
    MembershipRefused,

    /// <summary>The member was removed from its cluster. Its data directory cannot be used again.</summary>
    Removed,

    /// <summary>The group uses a log format that this build does not support. Install a build that does; the message includes both formats.</summary>
    FormatNotSpoken,

    /// <summary>
    /// The member is repairing a damaged log or rebuilding a diverged state from the other members, or its cluster is restoring a
    /// backup. Use another member, or retry later.
    /// </summary>
    Repairing,

    /// <summary>
    /// The disk is full, and no other member is known to be the leader. The member resumes automatically when you free some space. A group that
    /// stopped meanwhile cannot be started or forgotten until then.
    /// </summary>
    NoSpace,

    /// <summary>
    /// The response would exceed the size limit. <see cref="RaftKvException.Outcome"/> reports whether the write was applied. Request less at a time.
    /// </summary>
    AnswerTooLarge,

    /// <summary>The lease was never granted, was revoked, or has expired. Its keys were deleted with it.</summary>
    LeaseNotFound,

    /// <summary>A lease with that ID already exists. Choose another ID, or let the store assign one.</summary>
    LeaseTaken,

    /// <summary>A put that keeps the existing value or lease found no such key.</summary>
    KeyNotFound,

    /// <summary>
    /// The operation needs a format that is not active yet, because a member runs an older build or is unreachable. Upgrade all members.
    /// </summary>
    FormatNotActive,

    /// <summary>The store did not open before the deadline. The message includes the cause; retry when it is resolved.</summary>
    NotOpen,

    /// <summary>The user lacks the permission, or the credentials are missing or wrong. Only servers return this error.</summary>
    AccessDenied,

    /// <summary>
    /// After the membership change, the reachable voters would not form a quorum. Start or remove the unreachable members first, or override the
    /// check with <c>MembershipChange.Force</c>.
    /// </summary>
    UnhealthyCluster,

    /// <summary>The learner has not caught up (<c>MembershipChange.PromoteIfCaughtUp</c>). Retry when it has.</summary>
    LearnerNotReady,

    /// <summary>The member is a witness and stores no data. Send the request to another member.</summary>
    Witness,
}
