using RaftKv.Commands;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// What a leader knows about the voters' wall clocks in one term. Each clock is compared only with its own last replicated reading, so a constant
/// error cancels out. Not thread-safe: the keeper's lock guards it.
/// </summary>
/// <param name="last">The last reading that an earlier leader replicated.</param>
/// <param name="offset">The cluster's total time minus the local total time, before downtime is added.</param>
internal sealed class WallClocks(ClockReading last, long offset)
{
    // A slow response gives only a loose upper bound, so it does not replace an earlier sample.
    private const long RoundTripMillisMax = 2000;

    // For each member, an upper bound of how far its wall clock is ahead of the local total time, and when the sample was requested.
    private readonly SortedDictionary<NodeId, (long Ahead, long AskedAt)> _samples = [];

    // Each member's first response in the term. Later ones are ignored, because this leader has measured the time since then itself.
    private readonly Dictionary<NodeId, long> _firstAhead = [];

    public int Count => _samples.Count;

    /// <summary>Records a wall clock that was read between two local total times.</summary>
    public void Add(NodeId member, long wallMillis, long askedAt, long now)
    {
        _firstAhead.TryAdd(member, wallMillis - now);
        if (!_samples.TryGetValue(member, out (long Ahead, long AskedAt) known) || (askedAt >= known.AskedAt && now - askedAt <= RoundTripMillisMax))
            _samples[member] = (wallMillis - askedAt, askedAt);
    }

    /// <summary>Drops the samples when polling stops, because the clocks may be set before they are needed again.</summary>
    public void Clear() => _samples.Clear();

    /// <summary>An upper bound of each sampled wall clock at a local total time.</summary>
    public List<(NodeId Member, long Millis)> At(long now) => [.. _samples.Select(sample => (sample.Key, Math.Max(0, now + sample.Value.Ahead)))];

    /// <summary>How many of the voters have responded in this term.</summary>
    public int Responses(NodeId[] voters) => voters.Count(_firstAhead.ContainsKey);

    /// <summary>The time that the cluster's clock has missed, according to at least a quorum of the voters.</summary>
    public long Downtime(NodeId[] voters)
    {
        int quorum = (voters.Length / 2) + 1;
        // For a voter without a stored reading, use the highest stored one. Among a quorum's readings, the highest is not behind a correct clock.
        long? fallback = last.WallClocks.Count >= quorum ? last.WallClocks.Max(static clock => clock.Millis) : null;
        List<long> missed = [];
        foreach (NodeId voter in voters)
        {
            long? then = last.WallClocks.Where(clock => clock.Member == voter).Select(static clock => (long?)clock.Millis).FirstOrDefault(fallback);
            if (then is not null && _firstAhead.TryGetValue(voter, out long ahead))
                missed.Add(last.Time.Total + (ahead - then.Value) - offset);
        }
        return Math.Max(0, missed.OrderDescending().ElementAtOrDefault(quorum - 1));
    }
}
