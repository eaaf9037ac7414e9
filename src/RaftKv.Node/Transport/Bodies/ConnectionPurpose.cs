namespace RaftKv.Node.Transport;

/// <summary>The purpose of a connection. The numbers are part of the wire format.</summary>
internal enum ConnectionPurpose : byte
{
    /// <summary>Carries messages and progress from the dialer to the acceptor.</summary>
    Messages = 1,

    /// <summary>Carries one group's snapshot from the acceptor to the dialer.</summary>
    Snapshot = 2,

    /// <summary>Carries one membership request and its response. The dialer may not be a member yet, and may not know the acceptor's ID.</summary>
    Membership = 3,

    /// <summary>
    /// Checks which process is at a member's address; the welcome identifies it. The hello carries the address of another process that claims to be
    /// that member. If they are different processes, the claimant's statement follows.
    /// </summary>
    Presence = 4,

    /// <summary>Copies of the heartbeats, votes and renewals of a connection for <see cref="Messages"/>, while that is backed up.</summary>
    UrgentMessages = 5,

    /// <summary>A discovery probe, in which each side sends its report. Neither has to be a member or know the other's ID.</summary>
    Discovery = 8,

    /// <summary>Carries an operator's requests and their responses. The operator is not a member, and need not know the acceptor's ID.</summary>
    Operator = 9,
}
