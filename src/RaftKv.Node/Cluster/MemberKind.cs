namespace RaftKv.Node;

/// <summary>The role of a member in its cluster.</summary>
public enum MemberKind : byte
{
    /// <summary>Takes part in the quorum for elections and commits.</summary>
    Voter = 0,

    /// <summary>Receives the log, but is not part of the quorum.</summary>
    Learner = 1,

    /// <summary>A learner that the leader promotes automatically once it has caught up.</summary>
    Joining = 2,

    /// <summary>Takes part in the quorum, but stores no data and never becomes the leader.</summary>
    Witness = 3,
}
