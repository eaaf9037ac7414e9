using RaftKv.Raft;

namespace RaftKv.Node.Start;

/// <summary>The owner of a data directory. It is written at the node's first start, and checked at every later one.</summary>
/// <param name="ClusterId">The cluster's name.</param>
/// <param name="NodeId">The member's ID.</param>
/// <param name="Incarnation">
/// A random number generated when the directory was first used, which distinguishes a wiped member from its former self.
/// </param>
internal sealed record NodeIdentity(string ClusterId, NodeId NodeId, ulong Incarnation)
{
    /// <summary>The log's location, or null for the folder <c>wal</c>.</summary>
    public LogLocation? ExternalLogLocation { get; init; }

    /// <summary>Returns the incarnation that Raft messages carry. It changes if either the directory or its log is lost and recreated.</summary>
    /// <param name="logIdentity">The log's own identity.</param>
    public long DeriveRaftIncarnation(long logIdentity) => (long)Incarnation == logIdentity ? logIdentity : (long)Incarnation ^ logIdentity;
}
