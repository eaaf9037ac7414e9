namespace RaftKv.Node.Transport;

/// <summary>What a connection is for. The numbers are the wire's.</summary>
internal enum ConnectionPurpose : byte
{
    /// <summary>Messages and progress, from the side that connected to the other.</summary>
    Messages = 1,

    /// <summary>The state of one group, from the side that accepted to the one that connected.</summary>
    Snapshot = 2,

    /// <summary>
    /// One question about who belongs to a group, and its answer. The side that connects may be no member yet, and may not know whom it
    /// has reached.
    /// </summary>
    Membership = 3,

    /// <summary>
    /// The welcome, for it says which process is there: one at the address that the hello names says that it is the member asked. If it is another
    /// one, its statement follows. Only to builds that make statements.
    /// </summary>
    Presence = 4,

    /// <summary>A probe: each side says what it is. Neither need be a member, nor know whom it has reached.</summary>
    Discovery = 8,

    /// <summary>Requests of an operator, who is no member and need not know whom he has reached, and their responses.</summary>
    Operator = 9,
}
