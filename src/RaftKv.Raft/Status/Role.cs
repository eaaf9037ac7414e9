namespace RaftKv.Raft;

/// <summary>A member's Raft role (Raft 5.1; thesis 9.6 for the pre-candidate).</summary>
public enum Role : byte
{
    /// <summary>Follows a leader, or waits for one.</summary>
    Follower = 0,

    /// <summary>Checks whether it could win an election, without disrupting the group (pre-vote).</summary>
    PreCandidate = 1,

    /// <summary>Requests votes in an election.</summary>
    Candidate = 2,

    /// <summary>The leader of the group.</summary>
    Leader = 3,
}
