namespace RaftKv.Raft.Roles;

/// <summary>A candidate, for ranking. The more up-to-date log is preferred, because more voters can vote for it. The lower ID breaks a tie.</summary>
internal readonly record struct CandidateRank(NodeId Id, LogPosition LastLogPosition)
{
    public bool Beats(CandidateRank other) => LastLogPosition == other.LastLogPosition ? Id < other.Id : LastLogPosition > other.LastLogPosition;
}
