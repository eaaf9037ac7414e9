using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Notices;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Repair;

/// <summary>
/// Restores the entries that a member's log has lost to damage. Until then the member neither votes nor acknowledges, as if it were down.
/// </summary>
/// <remarks>
/// Missing entries are requested from each member in turn. Each hole has an anchor, a position known to be in the log. By the Log Matching Property
/// (Raft 5.3), any member that has the anchor has exactly the missing entries, committed or not. Restoring them therefore recreates the original log
/// and breaks no acknowledgement.
/// <para>If the extent of the loss is unknown, or no member has the entries any more, the member discards its log and asks to be readmitted under a
/// new incarnation, as after a lost disk. It first waits until a leader has led for three election timeouts, which shows that the group has a quorum
/// without this member. Until then nothing is discarded, so that an operator can still recover if too many members were damaged at once.</para>
/// </remarks>
internal sealed class LogRepairTask(DriverContext context, Configuration configuration)
    : LogOrStateRepairTask(context.Options.ElectionTicks, leader: default)
{
    // Ticks between retries of a repair request, and between repeated notices.
    private const int RetryIntervalTicks = 5;

    // How long a member retries without progress.
    private const int NoProgressElectionTimeouts = 10;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly NodeId[] _peers = [.. configuration.Members().Where(member => member != context.Options.Self)];
    private readonly SortedSet<NodeId> _peersWithoutEntries = [];
    private readonly SortedList<NodeId, (long Since, long ReceivedAt)> _peersWithLostLogs = [];
    private GroupDamage _damage = context.Options.Damage;
    private long _lastRequestTick = -RetryIntervalTicks;
    private long _lastProgressTick;
    private int _sourcePeerIndex;
    private bool _isWritingRepair;
    private bool _hasTriedLogRelease;

    public override RepairKind Kind => RepairKind.Log;

    /// <summary>The way out, once the member has waited too long for a leader. Otherwise null.</summary>
    public string? StallReason { get; private set; }

    protected override void AdvanceRepair()
    {
        if (_isWritingRepair || IsFinished)
            return;
        UpdateStallReason();
        if (_options.IsRemoved)
        {
            StopReason = NodeErrorFactory.RemovedFromCluster(_options.Self);
        }
        else if (IsIrreparable && !MayHaveQuorumWithout([_options.Self]))
        {
            StopReason = NodeErrorFactory.IrreparableLog(_damage.Places);
        }
        else if (IsIrreparable && HasStableLeader)
        {
            _isWritingRepair = true;
            context.LogSink.BeginAnew(_options.MachineDurable);
        }
        else if (TicksSinceStart - _lastRequestTick >= RetryIntervalTicks)
        {
            RequestEntries(useNextPeer: true);
        }
    }

    public override void OnPeerMessage(NodeId from, RepairNotice message)
    {
        switch (message)
        {
            case RepairAsk request:
                context.LogSink.Serve(from, request);
                break;
            case RepairAnswer response when !_isWritingRepair && !IsFinished && _damage.Holes.Count > 0 && response.Hole == _damage.Holes[0]:
                HandleResponse(from, response);
                break;
            case RepairWait:
                bool isPeerStillWaiting = _peersWithLostLogs.TryGetValue(from, out (long Since, long ReceivedAt) lossReportTicks)
                    && TicksSinceStart - lossReportTicks.ReceivedAt <= 2 * RetryIntervalTicks;
                _peersWithLostLogs[from] = (isPeerStillWaiting ? lossReportTicks.Since : TicksSinceStart, TicksSinceStart);
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// Detects this member's removal. The notice is ignored while a leader is in contact, because its sender may not know of this member's admission
    /// yet. A notice with index zero proves nothing, because it lists only the initial members.
    /// </summary>
    public override void OnPeerMessage(NodeId from, MemberNotice message)
    {
        bool isRemoved = message.IsCommittedWithout(_options.Self) && message.Index > LogIndex.Zero && message.Index >= _damage.ConfigurationsThrough;
        if (isRemoved && RecentLeader.Node == NodeId.None && _options.Voters == 0)
            StopReason = NodeErrorFactory.RemovedFromCluster(_options.Self);
    }

    public override void OnResponse(NodeInput input)
    {
        if (input is RepairDoneInput repairDone)
            OnRepairWritten(repairDone.Damage);
    }

    // The list of members may be lost with the log. The member then cannot tell voters that are down from too few voters, so it keeps waiting.
    private void UpdateStallReason()
    {
        if (!IsIrreparable || !HasTimedOut || RecentLeader.Node != NodeId.None)
            StallReason = null;
        else if (StallReason is null)
            context.Observer.Stalled(StallReason = NodeErrorFactory.DescribeStalledRepair(_options.Self, _options.SharesHost));
    }

    private void OnRepairWritten(GroupDamage remainingDamage)
    {
        _isWritingRepair = false;
        if (!remainingDamage.Holes.SequenceEqual(_damage.Holes))
        {
            _lastProgressTick = TicksSinceStart;
            _peersWithoutEntries.Clear();
        }
        _damage = remainingDamage;
        IsFinished = remainingDamage.IsNone;
        if (IsFinished)
            context.Observer.LogMended();
        else
            RequestEntries(useNextPeer: false);
    }

    private bool MayHaveQuorumWithout(IReadOnlyCollection<NodeId> members) =>
        _options.SplitBrain is { IsListOutdated: true } || EntryRepair.HasQuorumWithout(configuration, members);

    private bool IsIrreparable => _damage.IsDoubtful || _peersWithoutEntries.Count == _peers.Length || (HasStableLeader && HasTimedOut);

    private bool HasTimedOut => TicksSinceStart - _lastProgressTick >= NoProgressElectionTimeouts * _options.ElectionTicks;

    private void RequestEntries(bool useNextPeer)
    {
        _lastRequestTick = TicksSinceStart;
        if (_damage.IsDoubtful)
        {
            AnnounceLogLoss();
            return;
        }
        if (_peers.Length == 0)
            return;
        if (useNextPeer)
            _sourcePeerIndex = (_sourcePeerIndex + 1) % _peers.Length;
        context.Transport.SendRepair(_peers[_sourcePeerIndex], new RepairAsk(_options.Group, _damage.Holes[0]));
    }

    private void AnnounceLogLoss()
    {
        foreach (NodeId peer in _peers)
            context.Transport.SendRepair(peer, new RepairWait(_options.Group));
        List<NodeId> membersWithLostLogs = [_options.Self];
        foreach ((NodeId node, (long firstReportTick, long lastContactTick)) in _peersWithLostLogs)
        {
            // Count a peer's log as lost only if the peer keeps reporting the loss. A single notice may be a delayed one from before its repair.
            if (TicksSinceStart - lastContactTick <= 2 * RetryIntervalTicks
                && lastContactTick - firstReportTick >= StableLeaderElectionTimeouts * _options.ElectionTicks)
                membersWithLostLogs.Add(node);
        }
        if (!MayHaveQuorumWithout(membersWithLostLogs))
            StopReason = NodeErrorFactory.IrreparableLog(_damage.Places);
    }

    private void HandleResponse(NodeId from, RepairAnswer response)
    {
        // Only a witness can use the commands of a witness or a former witness.
        ReadOnlyMemory<Entry> entries = configuration.IsWitness(_options.Self)
            ? StrippedEntries.Strip(response.Entries)
            : StrippedEntries.TakeWhileWhole(response.Entries);
        if (!entries.IsEmpty && AreEntriesValid(response.Hole, entries.Span))
        {
            _isWritingRepair = true;
            context.LogSink.Mend(entries);
            return;
        }
        _peersWithoutEntries.Add(from);
        if (_peersWithoutEntries.Count == _peers.Length && !_hasTriedLogRelease)
        {
            (_hasTriedLogRelease, _isWritingRepair) = (true, true);
            context.LogSink.ReleaseDamage(_options.MachineDurable);
        }
        else if (_peers[_sourcePeerIndex] == from && _peersWithoutEntries.Count < _peers.Length)
        {
            RequestEntries(useNextPeer: true);
        }
    }

    private static bool AreEntriesValid(LogHole hole, ReadOnlySpan<Entry> entries)
    {
        LogPosition previousPosition = new(Term.Zero, hole.First.Previous);
        foreach (Entry entry in entries)
        {
            bool isAnchorEntry = entry.Index == hole.Anchor.Index;
            if (entry.Index != previousPosition.Index.Next || entry.Index > hole.Last || entry.Term < previousPosition.Term
                || entry.Term > hole.Anchor.Term || (isAnchorEntry && entry.Term != hole.Anchor.Term))
            {
                return false;
            }
            previousPosition = entry.Position;
        }
        return true;
    }
}
