using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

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
internal sealed class LogRepair(DriverContext context, Configuration configuration)
    : RepairTask(context.Options.ElectionTicks, leader: default)
{
    // Ticks between retries of a repair request, and between repeated notices.
    private const int AskTicks = 5;

    // In election timeouts: how long a member retries without progress, and how long a leader must have led. A leader that has lost its quorum steps
    // down within two.
    private const int Patience = 10;
    private const int StableLeaderTimeouts = 3;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly NodeId[] _peers = [.. configuration.Members().Where(member => member != context.Options.Self)];
    private readonly SortedSet<NodeId> _refused = [];
    private readonly SortedList<NodeId, (long Since, long HeardAt)> _waitingPeers = [];
    private GroupDamage _damage = context.Options.Damage;
    private long _askedAt = -AskTicks;
    private long _progressAt;
    private int _asked;
    private bool _isWriting;
    private bool _hasTriedRelease;

    public override RaftKvException Meanwhile => StopReasons.Repairing();

    protected override void Work()
    {
        if (_isWriting || IsOver)
            return;
        if (_options.IsRemoved)
        {
            Refusal = StopReasons.Removed(_options.Self);
        }
        else if (IsIrreparable && !EntryRepair.CanSpare(configuration, [_options.Self]))
        {
            Refusal = StopReasons.Irreparable(_damage.Places);
        }
        else if (IsIrreparable && IsLedByOthers)
        {
            _isWriting = true;
            context.Log.BeginAnew(_options.MachineDurable);
        }
        else if (Now - _askedAt >= AskTicks)
        {
            Ask(next: true);
        }
    }

    public override void Heard(NodeId from, RepairNotice notice)
    {
        switch (notice)
        {
            case RepairAsk ask:
                context.Log.Serve(from, ask);
                break;
            case RepairAnswer answer when !_isWriting && !IsOver && _damage.Holes.Count > 0 && answer.Hole == _damage.Holes[0]:
                Take(from, answer);
                break;
            case RepairWait:
                bool stillWaits = _waitingPeers.TryGetValue(from, out (long Since, long HeardAt) known) && Now - known.HeardAt <= 2 * AskTicks;
                _waitingPeers[from] = (stillWaits ? known.Since : Now, Now);
                break;
            default:
                break;
        }
    }

    /// <summary>
    /// Detects this member's removal. The notice is ignored while a leader is in contact, because its sender may not know of this member's admission
    /// yet. A notice with index zero proves nothing, because it lists only the initial members.
    /// </summary>
    public override void Heard(NodeId from, MemberNotice notice)
    {
        bool isRemoved = notice.Excludes(_options.Self) && notice.Index > LogIndex.Zero && notice.Index >= _damage.ConfigurationsThrough;
        if (isRemoved && Leader.Node == NodeId.None && _options.Voters == 0)
            Refusal = StopReasons.Removed(_options.Self);
    }

    public override bool Handle(NodeInput input)
    {
        if (input is not RepairDoneInput done)
            return false;
        Written(done.Damage);
        return true;
    }

    private void Written(GroupDamage left)
    {
        _isWriting = false;
        if (!left.Holes.SequenceEqual(_damage.Holes))
        {
            _progressAt = Now;
            _refused.Clear();
        }
        _damage = left;
        IsOver = left.IsNone;
        if (IsOver)
            context.Observer.LogMended();
        else
            Ask(next: false);
    }

    private bool IsIrreparable => _damage.IsDoubtful || _refused.Count == _peers.Length || (IsLedByOthers && HasWaitedLong);

    private bool HasWaitedLong => Now - _progressAt >= Patience * _options.ElectionTicks;

    private bool IsLedByOthers => Leader.HeardAt - Leader.Since >= StableLeaderTimeouts * _options.ElectionTicks;

    private void Ask(bool next)
    {
        _askedAt = Now;
        if (_damage.IsDoubtful)
        {
            SendWaitNotices();
            return;
        }
        if (_peers.Length == 0)
            return;
        if (next)
            _asked = (_asked + 1) % _peers.Length;
        context.Transport.SendRepair(_peers[_asked], new RepairAsk(_options.Group, _damage.Holes[0]));
    }

    private void SendWaitNotices()
    {
        foreach (NodeId peer in _peers)
            context.Transport.SendRepair(peer, new RepairWait(_options.Group));
        List<NodeId> lost = [_options.Self];
        foreach ((NodeId node, (long since, long heardAt)) in _waitingPeers)
        {
            // Count a peer's log as lost only if the peer keeps reporting the loss. A single notice may be a delayed one from before its repair.
            if (Now - heardAt <= 2 * AskTicks && heardAt - since >= StableLeaderTimeouts * _options.ElectionTicks)
                lost.Add(node);
        }
        if (!EntryRepair.CanSpare(configuration, lost))
            Refusal = StopReasons.Irreparable(_damage.Places);
    }

    private void Take(NodeId from, RepairAnswer answer)
    {
        ReadOnlySpan<Entry> entries = answer.Entries.Span;
        if (!entries.IsEmpty && IsSound(answer.Hole, entries))
        {
            _isWriting = true;
            context.Log.Mend(configuration.IsWitness(_options.Self) ? WithoutPayloads(entries) : answer.Entries);
            return;
        }
        _refused.Add(from);
        if (_refused.Count == _peers.Length && !_hasTriedRelease)
        {
            (_hasTriedRelease, _isWriting) = (true, true);
            context.Log.ReleaseDamage(_options.MachineDurable);
        }
        else if (_peers[_asked] == from && _refused.Count < _peers.Length)
        {
            Ask(next: true);
        }
    }

    private static bool IsSound(LogHole hole, ReadOnlySpan<Entry> entries)
    {
        LogPosition before = new(Term.Zero, hole.First.Previous);
        foreach (Entry entry in entries)
        {
            bool isLast = entry.Index == hole.Anchor.Index;
            if (entry.Index != before.Index.Next || entry.Index > hole.Last || entry.Term < before.Term
                || entry.Term > hole.Anchor.Term || (isLast && entry.Term != hole.Anchor.Term))
            {
                return false;
            }
            before = entry.Position;
        }
        return true;
    }

    private static Entry[] WithoutPayloads(ReadOnlySpan<Entry> entries)
    {
        Entry[] bare = entries.ToArray();
        for (int i = 0; i < bare.Length; i++)
        {
            if (bare[i].Kind == EntryKind.Command)
                bare[i] = new Entry(bare[i].Position, EntryKind.Command, default);
        }
        return bare;
    }
}
