using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>
/// Keeps a leader from sending its log from entry 1 to a member that lacks the group's initial state (<see cref="InitialStateMarker"/>). Such a
/// member gets a snapshot. Its own log then begins later, so it needs no guard when it leads. Used only on the loop.
/// </summary>
/// <param name="group">The group.</param>
/// <param name="initialMembers">The members whose directories were prepared.</param>
/// <param name="isMarked">
/// Whether the initial state is known to exist. Without the marker, as after an earlier release, a snapshot is only preferred to the log.
/// </param>
/// <param name="machine">The state machine.</param>
/// <param name="warn">Reports why a member cannot get the state.</param>
internal sealed class InitialStateGuard(GroupId group, NodeId[] initialMembers, bool isMarked, StateMachineRunner machine, Action<string> warn)
{
    // The initial members that still have their first disk, with its incarnation once that is recorded.
    private readonly Dictionary<NodeId, long> _preparedDisks = initialMembers.ToDictionary(static member => member, static _ => 0L);
    private bool _hasWarned;

    // A snapshot at position zero cannot be installed, because it is no newer than an empty member.
    private bool CanSendSnapshot =>
        machine.SupportsSnapshots && (machine.InitialPosition.Index > LogIndex.Zero || machine.Applier.LastCommandIndex > LogIndex.Zero);

    public void OnConfigurationChanged(Configuration configuration)
    {
        foreach ((NodeId member, long incarnation) in _preparedDisks.ToArray())
        {
            if (!configuration.IsMember(member) || (incarnation != 0 && !configuration.Admits(member, incarnation)))
                _preparedDisks.Remove(member);
            else if (incarnation == 0)
                _preparedDisks[member] = configuration.IncarnationOf(member);
        }
    }

    /// <inheritdoc cref="RaftOptions.NeedsInitialSnapshot"/>
    public bool NeedsSnapshot(NodeId member) => CanSendSnapshot || (!_preparedDisks.ContainsKey(member) && RefuseEmptyMember() is not null);

    /// <summary>Returns why an empty member cannot get the state now, and logs that once. Null if it can.</summary>
    public string? RefuseEmptyMember()
    {
        if (!isMarked || CanSendSnapshot)
            return null;
        string reason = "An empty member needs a snapshot, because the log lacks the state that ClusterRecovery.Found placed at position zero. "
            + (machine.SupportsSnapshots
                ? "Propose a command first, because a snapshot must include one."
                : "Implement ISnapshotMachine. If you give each new member that initial state yourself, delete the file "
                    + $"{InitialStateMarker.FileName(group)} from each data directory instead, and restart the members.");
        if (!_hasWarned)
            warn(reason);
        _hasWarned = true;
        return reason;
    }
}
