namespace RaftKv.Raft.Membership;

/// <summary>The reason that a configuration change is rejected.</summary>
public enum ChangeError : byte
{
    /// <summary>The change is valid.</summary>
    None = 0,

    /// <summary>The configuration is already joint. Leave the joint configuration first.</summary>
    AlreadyJoint = 1,

    /// <summary>The configuration is not joint, so it cannot be left.</summary>
    NotJoint = 2,

    /// <summary>The change would leave no voter that stores data.</summary>
    NoVoterLeft = 3,

    /// <summary>
    /// The change adds or removes more than one voter. That needs joint consensus, or the old and new quorums might not overlap (thesis 4.1).
    /// </summary>
    NeedsJoint = 4,

    /// <summary>A member ID is less than 1.</summary>
    InvalidMember = 5,

    /// <summary>
    /// A witness cannot take another role, because its log has no payloads. Remove it, and add a member with an empty disk and a new ID.
    /// </summary>
    WitnessHoldsNoData = 6,

    /// <summary>The change sets the address of a node that is not a member.</summary>
    UnknownMember = 7,

    /// <summary>The address is invalid. See <see cref="MemberAddress"/>.</summary>
    InvalidAddress = 8,

    /// <summary>There is no newer format that every member has reported as supported on its current connection.</summary>
    NoNewerFormat = 9,

    /// <summary>The new member has reported that it does not support the active format.</summary>
    FormatNotSpoken = 10,

    /// <summary>
    /// A member that stores data cannot become a witness. It may have the only copy of an entry, and then no member could become the leader. Remove
    /// it, and add a witness with an empty disk and a new ID.
    /// </summary>
    HoldsData = 11,
}
