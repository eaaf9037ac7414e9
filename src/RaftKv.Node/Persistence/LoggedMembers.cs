using RaftKv.Raft.Membership;

namespace RaftKv.Node.Persistence;

/// <summary>A group's members according to its log at the time of opening.</summary>
/// <param name="All">Every configuration in the log, oldest first.</param>
/// <param name="AreFounders">Whether the members are still exactly the initial members. False if that is unknown.</param>
internal sealed record LoggedMembers(IReadOnlyList<Configuration> All, bool AreFounders)
{
    /// <summary>The last configuration, committed or not.</summary>
    public Configuration Present => All[^1];
}
