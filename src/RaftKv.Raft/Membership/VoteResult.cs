namespace RaftKv.Raft.Membership;

/// <summary>The state of an election.</summary>
internal enum VoteResult : byte
{
    /// <summary>The result depends on votes that have not arrived.</summary>
    Pending = 0,

    /// <summary>A quorum granted its votes.</summary>
    Won = 1,

    /// <summary>Too many voters refused for the candidate to reach a quorum.</summary>
    Lost = 2,
}
