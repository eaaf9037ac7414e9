namespace RaftKv.Raft.Membership;

/// <summary>The kind of change to one member.</summary>
public enum MemberChangeKind : byte
{
    /// <summary>Makes the member a voter immediately, so it counts toward the quorum before it has the log. Prefer <see cref="Join"/>.</summary>
    /// <remarks>
    /// If the quorum needs the new voter, as it needs a second one, nothing is committed until that voter responds. If the leader restarts or steps
    /// down before the new voter has the log, no leader can be elected, because an empty member never votes.
    /// </remarks>
    AddVoter = 0,

    /// <summary>Adds a learner, or demotes a voter.</summary>
    AddLearner = 1,

    /// <summary>Removes the member.</summary>
    Remove = 2,

    /// <summary>
    /// Adds a witness, which is a voter that stores no payloads and never leads. A member that stores data cannot become a witness.
    /// </summary>
    /// <remarks>It votes immediately, with the risk of <see cref="AddVoter"/>. For a sole voter, use <see cref="JoinAsWitness"/>.</remarks>
    AddWitness = 3,

    /// <summary>Adds a learner that the leader automatically promotes to voter once it has caught up (thesis 4.2.1).</summary>
    Join = 4,

    /// <summary>Changes the member's address to <see cref="MemberChange.Address"/>, and keeps its role.</summary>
    Readdress = 5,

    // RaftKv.Node uses the numbers 6 to 9 for its own requests.

    /// <summary>Adds a witness that has no vote until it has caught up. The leader then promotes it automatically.</summary>
    JoinAsWitness = 10,
}
