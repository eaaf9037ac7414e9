using RaftKv.Commands;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// What a leader knows about the voters' wall clocks in one term. Each clock is compared only with its own last replicated reading, so a constant
/// error cancels out. Not thread-safe: the lease manager's lock guards it.
/// </summary>
/// <param name="lastReading">The last reading that an earlier leader replicated.</param>
/// <param name="clusterClockOffsetMillis">The cluster's total time minus the local total time, before downtime is added.</param>
internal sealed class VoterWallClockTracker(ClusterClockReading lastReading, long clusterClockOffsetMillis)
{
    // A slow response gives only a loose upper bound, so it does not replace an earlier sample.
    private const long RoundTripMillisMax = 2000;

    // Requests do not wait for a voter whose response could add less downtime than this.
    private const long DowntimeToleranceMillis = 250;

    // For each member, an upper bound of how far its wall clock is ahead of the local total time, and when the sample was requested.
    private readonly SortedDictionary<NodeId, (long Ahead, long RequestedAt)> _samples = [];

    // Each member's first response in the term. Later ones are ignored, because this leader has measured the time since then itself.
    private readonly Dictionary<NodeId, long> _firstClockOffsetsInTerm = [];

    // How far ahead each clock is according to the last reading in the log.
    private Dictionary<NodeId, long> _loggedClockOffsets =
        lastReading.VoterWallClocks.DistinctBy(static clock => clock.Member).ToDictionary(
            clock => clock.Member, clock => clock.Millis - lastReading.Time.MillisIncludingDowntime + clusterClockOffsetMillis);

    // The voters at the term's first poll. They alone decide the downtime, because a membership change says nothing about the time before the term.
    private NodeId[] _votersAtFirstPoll = [];

    public int SampleCount => _samples.Count;

    /// <summary>Whether a voter is new, or its clock was set. Until that is logged, the next leader could take the difference for downtime.</summary>
    public bool HasUnloggedChange { get; private set; }

    /// <summary>Whether a quorum has responded in this term.</summary>
    public bool HasQuorumResponded => ResponseCount >= QuorumSize;

    /// <summary>Whether the voters that have not responded can no longer change <see cref="DowntimeMillis"/> much.</summary>
    public bool IsDowntimeFinal => ResponseCount == _votersAtFirstPoll.Length
        || (ComputeVoterDowntimes() is var downtimes && downtimes.Count >= QuorumSize && downtimes.Max() - DowntimeMillis <= DowntimeToleranceMillis);

    /// <summary>The time that the cluster's clock has missed, according to at least a quorum of the voters.</summary>
    public long DowntimeMillis => Math.Max(0, ComputeVoterDowntimes().OrderDescending().ElementAtOrDefault(QuorumSize - 1));

    private int QuorumSize => (_votersAtFirstPoll.Length / 2) + 1;

    private int ResponseCount => _votersAtFirstPoll.Count(_firstClockOffsetsInTerm.ContainsKey);

    /// <summary>Records a wall clock that was read between two local total times, and drops the samples of former voters.</summary>
    public void AddSample(NodeId member, long wallMillis, long requestedAt, long now, NodeId[] voters)
    {
        if (_votersAtFirstPoll.Length == 0)
            _votersAtFirstPoll = voters;
        _firstClockOffsetsInTerm.TryAdd(member, wallMillis - now);
        if (!_samples.TryGetValue(member, out (long Ahead, long RequestedAt) previousSample)
            || (requestedAt >= previousSample.RequestedAt && now - requestedAt <= RoundTripMillisMax))
            _samples[member] = (wallMillis - requestedAt, requestedAt);
        foreach (NodeId formerVoter in _samples.Keys.Except(voters).ToArray())
            _samples.Remove(formerVoter);
        HasUnloggedChange = _samples.Any(
            sample =>
                !_loggedClockOffsets.TryGetValue(sample.Key, out long loggedOffset)
                    || Math.Abs(sample.Value.Ahead - loggedOffset) > RoundTripMillisMax);
    }

    /// <summary>Drops the samples when polling stops, because the clocks may be set before they are needed again.</summary>
    public void ClearSamples() => _samples.Clear();

    /// <summary>Returns an upper bound of each sampled wall clock at a local total time, for a log entry.</summary>
    public List<(NodeId Member, long Millis)> TakeReadings(long now)
    {
        (_loggedClockOffsets, HasUnloggedChange) = (_samples.ToDictionary(static sample => sample.Key, static sample => sample.Value.Ahead), false);
        return [.. _samples.Select(sample => (sample.Key, Math.Max(0, now + sample.Value.Ahead)))];
    }

    // The downtime that each voter reports.
    private List<long> ComputeVoterDowntimes()
    {
        NodeId[] respondingVoters = [.. _votersAtFirstPoll.Where(_firstClockOffsetsInTerm.ContainsKey)];
        List<long> downtimes =
            [.. lastReading.VoterWallClocks.Where(clock => respondingVoters.Contains(clock.Member)).Select(
                clock => DowntimeSince(clock.Member, clock.Millis))];
        if (downtimes.Count == 0 || lastReading.VoterWallClocks.Count < QuorumSize)
            return downtimes;
        // A voter without a stored reading is compared with the highest stored one. That comparison includes the constant errors of both clocks, so
        // it may only confirm downtime that another voter has measured on its own clock.
        (long highestWallMillis, long measuredDowntime) = (lastReading.VoterWallClocks.Max(static clock => clock.Millis), downtimes.Max());
        foreach (NodeId voter in respondingVoters.Except(lastReading.VoterWallClocks.Select(static clock => clock.Member)))
            downtimes.Add(Math.Min(measuredDowntime, DowntimeSince(voter, highestWallMillis)));
        return downtimes;
    }

    private long DowntimeSince(NodeId voter, long wallMillis) =>
        lastReading.Time.MillisIncludingDowntime + (_firstClockOffsetsInTerm[voter] - wallMillis) - clusterClockOffsetMillis;
}
