using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>A group that <see cref="ClusterRecovery"/> bootstraps from existing state, such as a backup.</summary>
/// <param name="Group">The group's ID.</param>
/// <param name="Members">The members, including this host, or empty for all hosts.</param>
/// <param name="PlaceState">
/// Writes the state machine's files durably into the given directory, and returns the position of the last command that they include. The position
/// must be the same on all members of the group.
/// </param>
public sealed record FoundedGroup(
    GroupId Group, IReadOnlyCollection<NodeId> Members, Func<IStorageDirectory, LogPosition> PlaceState)
{
    /// <summary>The members that start as learners and are not promoted automatically.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyCollection<NodeId> Learners { get; init; } = [];

    /// <summary>Returns the entries that follow the state in the log of another Raft implementation. Called after the state is placed.</summary>
    /// <value>
    /// Default null: none. If set, each member starts from its own committed state, and the positions may differ. The member with the newest log is
    /// elected, and the others catch up from it. Equal positions must mean equal states and commands.
    /// </value>
    public Func<FormerLog>? Follows { get; init; }
}
