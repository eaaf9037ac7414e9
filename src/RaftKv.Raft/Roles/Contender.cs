namespace RaftKv.Raft.Roles;

/// <summary>A member that campaigns. The longer log is preferred, because more voters can vote for it, and then the lower ID.</summary>
internal readonly record struct Contender(NodeId Id, LogPosition Last)
{
    public bool Beats(Contender other) => Last == other.Last ? Id < other.Id : Last > other.Last;
}
