using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.SplitBrain;

/// <summary>
/// Asks the peers before a member trusts a list that makes it the sole voter, or that has too few voters to repair its damaged log. The disk may have
/// lost the entries with which the cluster grew.
/// </summary>
/// <remarks>
/// No list can be committed without the sole voter's disk. So if a peer has committed other voters where this log has none, this member does not
/// merely lag. A sole voter serves without peers that are absent, but exchanges no Raft message with a peer before it has responded. Tests:
/// OldMemberListTests.
/// </remarks>
internal sealed class OutdatedListGuard
{
    private const int WaitElectionTimeouts = 2;

    // By then, a deposed leader has stepped down, and its followers have forgotten it.
    private const int RivalElectionTimeouts = 5;

    // Bounds the memory that a sender with many node IDs can use. Forgotten peers are asked again.
    private const int ClearedPeersMax = 4096;

    private readonly NodeDriverOptions _options;
    private readonly ISplitBrainRecords _records;
    private readonly SplitBrainExchange _exchange;
    private readonly Configuration _initialList;
    private readonly LogIndex _questionedSince;
    private readonly SortedSet<NodeId> _awaitedPeers;
    private readonly HashSet<NodeId> _clearedPeers = [];
    private long? _rivalSinceTick;

    public OutdatedListGuard(
        NodeDriverOptions options, ISplitBrainRecords records, SplitBrainExchange exchange, Configuration list, LogIndex questionedSince)
    {
        _options = options;
        _records = records;
        _exchange = exchange;
        _initialList = list;
        _questionedSince = questionedSince;
        _awaitedPeers = [.. list.Members().Where(member => member != options.Self)];
    }

    /// <summary>Whether the member still waits for its peers, and has neither applied nor written anything.</summary>
    public bool IsWaiting { get; private set; } = true;

    /// <summary>Whether the member may have accepted writes on the questioned list.</summary>
    /// <remarks>A member without peers keeps no record of that. If it waits for discovery, it may still have served before this start.</remarks>
    public bool MayHaveServed => _records.HasLedAlone || ((!IsWaiting || _initialList.Members().Length == 1) && _options.Damage.IsNone);

    /// <summary>Repeats the queries. Returns true when the wait ends. It leaves a first request half of its time.</summary>
    public bool TryEndWait()
    {
        bool hasTimedOut = _exchange.CurrentTick >= Math.Min(WaitElectionTimeouts * _options.ElectionTicks, _options.RequestTicks / 2);
        _awaitedPeers.RemoveWhere(peer => _records.IsAbsent(peer) || _records.SupportOf(peer) == SplitBrainCheckSupport.None);
        foreach (NodeId peer in _awaitedPeers)
        {
            if (hasTimedOut)
                _records.SetAbsent(peer, isAbsent: true);
            else
                Query(peer);
        }
        IsWaiting = _records.AwaitsDiscovery || (!hasTimedOut && _awaitedPeers.Count > 0);
        return !IsWaiting;
    }

    /// <summary>Whether Raft messages and lists may pass to and from a peer. If not, the peer is asked.</summary>
    public bool Allows(NodeId peer)
    {
        if (_clearedPeers.Contains(peer) || _records.SupportOf(peer) == SplitBrainCheckSupport.None)
            return true;
        Query(peer);
        return false;
    }

    /// <summary>Whether a peer has a committed list that this log lacks. For a damaged log, it must also allow the repair.</summary>
    public bool IsProof(SplitBrainNotice notice) =>
        notice.HasVoterBesides(_options.Self, _initialList.Identity) && notice.CommittedIndex >= _questionedSince
        && (_options.Damage.IsNone || (2 * notice.Voters.Count(voter => voter != _options.Self) > notice.Voters.Count));

    /// <summary>Handles a notice that is no proof.</summary>
    public void OnNotice(NodeId peer, SplitBrainNotice notice)
    {
        // This log may have released the entries that would show the conflict. Another leader proves nothing, but must not go unreported.
        bool followsRival = _options.Damage.IsNone && notice.HasVoterBesides(_options.Self, _initialList.Identity)
            && notice.Leader != NodeId.None && notice.Leader != _options.Self;
        if (followsRival && _exchange.CurrentTick - (_rivalSinceTick ??= _exchange.CurrentTick) >= RivalElectionTimeouts * _options.ElectionTicks)
            _records.ReportSecondLeader(_options.Self);
        if (notice.Kind != SplitBrainNoticeKind.Response || notice.Session != _options.Session)
            return;
        _records.SetAbsent(peer, isAbsent: false);
        _awaitedPeers.Remove(peer);
        if (_clearedPeers.Count == ClearedPeersMax)
            _clearedPeers.Clear();
        if (!followsRival && _clearedPeers.Add(peer))
            _rivalSinceTick = null;
    }

    private void Query(NodeId peer) => _exchange.Query(peer, MayHaveServed ? _questionedSince : LogIndex.Zero);
}
