using RaftKv.Raft.Membership;

namespace RaftKv.Node.Persistence;

/// <summary>A group's members according to its log at the time of opening.</summary>
/// <param name="Configurations">Every configuration in the log, oldest first.</param>
/// <param name="HasUnchangedMembers">Whether the members are still exactly the initial members. False if that is unknown.</param>
internal sealed record PersistedMembership(IReadOnlyList<Configuration> Configurations, bool HasUnchangedMembers)
{
    /// <summary>The last configuration, committed or not.</summary>
    public Configuration LatestConfiguration => Configurations[^1];
}
