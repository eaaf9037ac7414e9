using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>
/// A group that begins with a state which exists already, such as a backup's:
/// <see cref="ClusterRecovery.Found(RaftNodeOptions, IReadOnlyCollection{FoundedGroup})"/>.
/// </summary>
/// <param name="Group">Its number.</param>
/// <param name="Members">Its members, this host among them. Empty: all hosts.</param>
/// <param name="PlaceState">
/// Puts the files of its machine into the directory given, durably, and tells the last command that they include. It must tell the same for
/// all members of the group.
/// </param>
public sealed record FoundedGroup(
    GroupId Group, IReadOnlyCollection<NodeId> Members, Func<IStorageDirectory, LogPosition> PlaceState)
{
    /// <summary>Those of the members that have no vote and get none by themselves.</summary>
    /// <value>Default empty.</value>
    public IReadOnlyCollection<NodeId> Learners { get; init; } = [];

    /// <summary>
    /// Tells, once the state is placed, what follows it in a log that another implementation of Raft has kept until now.
    /// </summary>
    /// <value>
    /// Default null: nothing. With it each member is founded from its own copy, as far as that is known to be committed, and the positions given may
    /// differ: whoever has most is elected, and the others get from it what they lack. Equal positions must stand for equal states and commands.
    /// </value>
    public Func<FormerLog>? Follows { get; init; }
}
