using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Links;

/// <summary>The leader's side of <see cref="LinkMonitor"/>. Finds slow links, requests trials and collects their results. Not thread-safe.</summary>
/// <param name="self">This host.</param>
/// <param name="electionTicks">The election timeout in ticks.</param>
/// <param name="electionTimeout">The election timeout.</param>
/// <param name="lastTrial">A random number, so that peers tell this process's trials from those of the previous one.</param>
internal sealed class LeaderLinkWatcher(NodeId self, int electionTicks, TimeSpan electionTimeout, long lastTrial)
{
    // A link's base latency outlasts a quiescence, because the load that wakes a group would distort a new measurement.
    private const int ForgetAfterElectionTimeouts = 3600;

    private readonly Dictionary<NodeId, LinkDelayTracker> _links = [];

    // The other voters of the groups that slow links have held up in the current election timeout, and whether each may lead one of them.
    private readonly SortedDictionary<NodeId, bool> _mayLeadByVoter = [];
    private readonly HashSet<(NodeId From, NodeId To)> _fasterLinks = [];
    private readonly LinkTrialSchedule _schedule = new();
    private readonly InheritedLoadDetector _inheritedLoad = new();
    private bool _hasNewFasterLinks;
    private long _tick;

    /// <summary>Records that this host has won an election after it took part in a trial.</summary>
    public void OnTakeover(LinkTrial trial)
    {
        _schedule.OnTakeover();
        _inheritedLoad.OnTakeover(trial.Deadline);
    }

    public void Watch(Configuration configuration, TimeSpan now, long traffic, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        bool isHeldUp = HoldsUp(configuration);
        foreach (NodeId voter in configuration.Voters)
        {
            if (voter == self)
                continue;
            bool isWatched = _links.TryGetValue(voter, out LinkDelayTracker? link) && IsWatched(link);
            link ??= _links[voter] = new LinkDelayTracker(electionTicks, electionTimeout);
            link.LastWatchedTick = _tick;
            if (!isWatched)
                outbox.Add((voter, link.Restart(now, traffic)));
            if (isHeldUp)
                _mayLeadByVoter[voter] = _mayLeadByVoter.GetValueOrDefault(voter) || !configuration.IsWitness(voter);
        }
    }

    /// <summary>Whether a group's commits wait for slow links. A quorum with witnesses also needs a second copy of the data.</summary>
    public bool HoldsUp(Configuration configuration)
    {
        (int slowVoters, int slowDataVoters) = (0, 0);
        foreach (NodeId voter in configuration.Voters)
        {
            if (IsSlow(voter))
                (slowVoters, slowDataVoters) = (slowVoters + 1, slowDataVoters + (configuration.IsWitness(voter) ? 0 : 1));
        }
        int voters = configuration.Voters.Length;
        return slowDataVoters > 0 && (2 * slowVoters >= voters || slowDataVoters == voters - configuration.Witnesses.Length - 1);
    }

    /// <summary>Returns the links that have passed the last trial, if there are new ones.</summary>
    public IReadOnlySet<(NodeId From, NodeId To)>? Tick(TimeSpan now, long traffic, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        _tick++;
        foreach ((NodeId peer, LinkDelayTracker link) in _links)
        {
            if (IsWatched(link) && link.Tick(now, traffic) is { } ping)
                outbox.Add((peer, ping));
            else if (_tick - link.LastWatchedTick > (long)ForgetAfterElectionTimeouts * electionTicks)
                _links.Remove(peer);
        }
        HashSet<(NodeId From, NodeId To)>? fasterLinks = _hasNewFasterLinks ? [.. _fasterLinks] : null;
        _hasNewFasterLinks = false;
        if (_tick % electionTicks == 0)
        {
            (TimeSpan Delay, long Bytes)? roundTrip = FindBestSlowRoundTrip();
            bool isLoadInherited = _inheritedLoad.Advance(roundTrip);
            if (_schedule.Advance(isSlow: _mayLeadByVoter.Count > 0, isLoadInherited) && roundTrip is not null)
                RequestTrial(roundTrip.Value, outbox);
            _mayLeadByVoter.Clear();
        }
        return fasterLinks;
    }

    public void OnResponse(NodeId from, LinkDatagram.Ping ping, TimeSpan now) => _links.GetValueOrDefault(from)?.OnResponse(ping, now);

    public void OnFasterLink(NodeId from, LinkDatagram.FasterLink result) =>
        _hasNewFasterLinks |= result.Trial == lastTrial && _fasterLinks.Add((from, result.To));

    private bool IsWatched(LinkDelayTracker link) => _tick - link.LastWatchedTick <= electionTicks;

    private bool IsSlow(NodeId peer) => _links.TryGetValue(peer, out LinkDelayTracker? link) && link.IsSlow && IsWatched(link);

    // The successor must beat the best of the slow links. The worst may lead to a member that is down.
    private (TimeSpan Delay, long Bytes)? FindBestSlowRoundTrip() => _mayLeadByVoter.Count == 0
        ? null
        : _mayLeadByVoter.Keys.Where(IsSlow).Min((TimeSpan, long)? (voter) => _links[voter].LastLateRoundTrip);

    private void RequestTrial((TimeSpan Delay, long Bytes) roundTrip, List<(NodeId To, LinkDatagram Datagram)> outbox)
    {
        NodeId[] voters = [.. _mayLeadByVoter.Keys];
        if (LinkTrial.CreateRequest(unchecked(++lastTrial), roundTrip, voters) is not { } request)
            return;
        _fasterLinks.Clear();
        foreach (NodeId candidate in voters.Where(voter => _mayLeadByVoter[voter]))
            outbox.Add((candidate, request));
    }
}
