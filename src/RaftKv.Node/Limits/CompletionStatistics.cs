namespace RaftKv.Node.Limits;

/// <summary>Measures a writer's completed writes for its <see cref="AdmissionWindow"/>. Not thread-safe.</summary>
internal sealed class CompletionStatistics
{
    private (TimeSpan StartedAt, TimeSpan LowestLatency, TimeSpan PreviousLowestLatency) _round;

    public long CompletedBytes { get; private set; }

    /// <summary>The sum of the gaps between completions that lasted at least half the base latency. A saturated link has none.</summary>
    public TimeSpan IdleTime { get; private set; }

    public TimeSpan LastCompletedAt { get; private set; }

    /// <summary>The highest latency among about the last window of writes.</summary>
    public TimeSpan HighestLatency { get; private set; }

    /// <summary>The lowest latency in the last two round trips. One slow round trip, as during an election, does not raise it.</summary>
    public TimeSpan LowestLatency => _round.LowestLatency < _round.PreviousLowestLatency ? _round.LowestLatency : _round.PreviousLowestLatency;

    public void AddLatency(in AdmissionSample write, TimeSpan latency, TimeSpan now)
    {
        CompletedBytes += write.Bytes;
        HighestLatency = latency > HighestLatency ? latency : HighestLatency - ((HighestLatency - latency) * write.Bytes / write.InFlightBytes);
        if (write.AdmittedAt >= _round.StartedAt)
            _round = (now, latency, _round.LowestLatency);
        else if (latency < _round.LowestLatency)
            _round.LowestLatency = latency;
    }

    public void AddGap(TimeSpan latency, TimeSpan baseLatency, TimeSpan now)
    {
        TimeSpan gap = now - LastCompletedAt;
        if (gap >= baseLatency / 2)
            IdleTime += gap < latency ? gap : latency;
        LastCompletedAt = now;
    }
}
