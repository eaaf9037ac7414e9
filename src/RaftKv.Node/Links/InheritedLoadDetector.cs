namespace RaftKv.Node.Links;

/// <summary>Notices that a host which has taken over after a trial is only as slow as its predecessor was. Not thread-safe.</summary>
/// <remarks>
/// A trial carries only the members' own traffic. Other traffic can follow the leadership, such as a backup's upload or a leader's job. An idle
/// follower then passes every trial, and each handover starts that work again. All times are in election timeouts.
/// </remarks>
internal sealed class InheritedLoadDetector
{
    private const int SlowdownMin = 3;

    // A lost packet delays a single round trip several times over.
    private const int WorseAfter = 3;
    private const int GoodAfterMin = 10;
    private const int GoodAfterMax = 640;

    private TimeSpan? _predecessorDeadline;
    private int _sinceTakeover = GoodAfterMax;
    private int _goodAfter;
    private int _goodCount;
    private int _worseCount;

    /// <summary>Records that this host has taken over after a trial with the given deadline.</summary>
    public void OnTakeover(TimeSpan trialDeadline)
    {
        // If the leadership has come back, the load may begin only a while after each election. The other groups of one handover do not count.
        if (_sinceTakeover >= GoodAfterMin)
            _goodAfter = _sinceTakeover >= GoodAfterMax ? GoodAfterMin : Math.Min(2 * _goodAfter, GoodAfterMax);
        _predecessorDeadline = trialDeadline;
        _sinceTakeover = _goodCount = _worseCount = 0;
    }

    /// <summary>Called once in each election timeout. Returns false once the links have been good, or have become much worse.</summary>
    /// <param name="slowRoundTrip">The round trip that a trial would have to beat, or null if the links are good.</param>
    public bool Advance((TimeSpan Delay, long Bytes)? slowRoundTrip)
    {
        _sinceTakeover = Math.Min(_sinceTakeover + 1, GoodAfterMax);
        // The writes on a stalled link time out, so they are worth another attempt whatever the cause.
        bool isWorse = slowRoundTrip is { } roundTrip
            && (LinkTrial.DeadlineFor(roundTrip) >= SlowdownMin * _predecessorDeadline || LinkTrial.IsStalled(roundTrip.Delay));
        _goodCount = slowRoundTrip is null ? _goodCount + 1 : 0;
        _worseCount = isWorse ? _worseCount + 1 : 0;
        if (_goodCount >= _goodAfter || _worseCount >= WorseAfter)
            _predecessorDeadline = null;
        return _predecessorDeadline is not null;
    }
}
