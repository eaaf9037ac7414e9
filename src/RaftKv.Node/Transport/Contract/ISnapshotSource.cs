using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Opens snapshots of this node for members that are far behind. Called concurrently.</summary>
public interface ISnapshotSource
{
    /// <summary>Opens the newest snapshot of a group.</summary>
    /// <param name="group">The group, which may not be running on this node.</param>
    /// <param name="atLeast">The position that the snapshot must include.</param>
    /// <returns>The snapshot, or null if this node has none that includes the position. The caller disposes of it.</returns>
    /// <remarks>An exception only rejects the request, with the exception's message.</remarks>
    ISnapshotReader? Open(GroupId group, LogPosition atLeast);
}
