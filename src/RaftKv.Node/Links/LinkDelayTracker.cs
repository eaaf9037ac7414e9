namespace RaftKv.Node.Links;

/// <summary>Measures the round trip from a leader's host to one voter, behind the data in both directions. Not thread-safe.</summary>
/// <param name="electionTicks">The election timeout in ticks.</param>
/// <param name="electionTimeout">The election timeout.</param>
internal sealed class LinkDelayTracker(int electionTicks, TimeSpan electionTimeout)
{
    // A burst or a pause of the process must not count.
    private const int SlowAfterElectionTimeouts = 3;

    // The writers' admission windows keep the queue of a saturated link short, so a higher threshold would never be reached.
    private static readonly TimeSpan QueueDelayMin = TimeSpan.FromMilliseconds(100);

    private TimeSpan _quickestRoundTrip = TimeSpan.MaxValue;
    private LinkDatagram.Ping _lastAnsweredPing = new(default, 0, 0);
    private TimeSpan _lastRoundTrip;
    private TimeSpan? _awaitsResponseSince;
    private int _ticksSincePing;

    // Rises while the link is late and falls otherwise, because the queue of a saturated link is empty now and then.
    private int _lateTicks;

    /// <summary>The last tick at which a group that this host leads needed the link.</summary>
    public long LastWatchedTick { get; set; }

    /// <summary>Whether the link has been late for most of the last election timeouts.</summary>
    public bool IsSlow => _lateTicks >= SlowAfterElectionTimeouts * electionTicks;

    /// <summary>The last late round trip, and at least the bytes that the host's links carried for it.</summary>
    public (TimeSpan Delay, long Bytes) LastLateRoundTrip { get; private set; }

    /// <summary>Discards what was measured before a pause, except the link's base latency. Returns the first ping.</summary>
    public LinkDatagram.Ping Restart(TimeSpan now, long traffic)
    {
        (_lastAnsweredPing, _lastRoundTrip, _awaitsResponseSince, _lateTicks) = (new(now, traffic, traffic), default, null, 0);
        return CreatePing(now, traffic);
    }

    /// <summary>Returns a ping to send, or null.</summary>
    public LinkDatagram.Ping? Tick(TimeSpan now, long traffic)
    {
        TimeSpan delay = now - _awaitsResponseSince is { } wait && wait > _lastRoundTrip ? wait : _lastRoundTrip;
        // A leader that has always been far from the others has not fallen behind, and may have been placed there on purpose.
        bool isLate = delay - QueueDelayMin >= _quickestRoundTrip || delay >= electionTimeout;
        _lateTicks = Math.Clamp(_lateTicks + (isLate ? 1 : -1), 0, (SlowAfterElectionTimeouts + 1) * electionTicks);
        if (isLate)
            LastLateRoundTrip = (delay, traffic - _lastAnsweredPing.SettledTraffic);
        return ++_ticksSincePing >= electionTicks || (_lateTicks > 0 && _awaitsResponseSince is null) ? CreatePing(now, traffic) : null;
    }

    public void OnResponse(LinkDatagram.Ping ping, TimeSpan now)
    {
        // A response can be out of order, or be meant for this host's previous process.
        if (ping.SentAt < _lastAnsweredPing.SentAt || ping.SentAt > now)
            return;
        (_lastAnsweredPing, _lastRoundTrip, _awaitsResponseSince) = (ping, now - ping.SentAt, null);
        if (_lastRoundTrip < _quickestRoundTrip)
            _quickestRoundTrip = _lastRoundTrip;
    }

    private LinkDatagram.Ping CreatePing(TimeSpan now, long traffic)
    {
        _ticksSincePing = 0;
        _awaitsResponseSince ??= now;
        return new LinkDatagram.Ping(now, traffic, _lastAnsweredPing.Traffic);
    }
}
