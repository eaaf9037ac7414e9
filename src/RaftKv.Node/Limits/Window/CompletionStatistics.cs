namespace RaftKv.Node.Limits;

/// <summary>Measures a writer's completed writes for its <see cref="AdmissionWindow"/>. Not thread-safe.</summary>
internal sealed class CompletionStatistics
{
    private const int BatchDurationDivisor = 6;

    // A smaller change of the latency may be chance.
    private static readonly TimeSpan LatencyNoise = TimeSpan.FromMilliseconds(30);

    private Round _round;
    private Round _previousRound;

    // The lightest round trip since the latency has last changed.
    private Round _referenceRound;
    private TimeSpan _timedOutLatency;

    public long CompletedBytes { get; private set; }

    /// <summary>The sum of the gaps between completions that lasted at least half the base latency. A saturated link has none.</summary>
    public TimeSpan IdleTime { get; private set; }

    public TimeSpan LastCompletedAt { get; private set; }

    /// <summary>The highest latency among about the last window of writes.</summary>
    public TimeSpan HighestLatency { get; private set; }

    /// <summary>The lowest latency in the last two round trips. One slow round trip, as during an election, does not raise it.</summary>
    public TimeSpan LowestLatency => _round.LowestLatency < _previousRound.LowestLatency ? _round.LowestLatency : _previousRound.LowestLatency;

    /// <summary>The least that the next write will probably take. If all writes time out, it rises although nothing completes.</summary>
    public TimeSpan ExpectedLatency => Durations.Max(LowestLatency, _timedOutLatency);

    /// <summary>
    /// How much of the latency the load may cause. That is all of it, unless the load has grown since the previous round trip, and the
    /// latency has not followed.
    /// </summary>
    public TimeSpan LatencyOfLoad
    {
        get
        {
            // A client only estimates the bytes of other writers, so their growth alone proves nothing.
            if (_round.Bytes <= 1.5 * _previousRound.Bytes || _round.OwnBytes <= 1.5 * _previousRound.OwnBytes)
                return _round.HighestLatency;
            TimeSpan change = (_round.HighestLatency - _previousRound.HighestLatency).Duration() + LatencyNoise;
            return _round.HighestLatency * Math.Min(1, change / _round.HighestLatency * _round.Bytes / (_round.Bytes - _previousRound.Bytes));
        }
    }

    /// <summary>Whether the load has grown by at least a third over several round trips, and the latency has stayed the same.</summary>
    public bool HasGrownWithoutQueue =>
        _round.Bytes > 4 * _referenceRound.Bytes / 3 && _round.OwnBytes > 4 * _referenceRound.OwnBytes / 3 && HasReferenceLatency;

    private bool HasReferenceLatency => (_round.HighestLatency - _referenceRound.HighestLatency).Duration() < _round.HighestLatency / 20;

    public void AddLatency(in AdmissionSample write, TimeSpan latency, long loadBytes, TimeSpan now)
    {
        CompletedBytes += write.Bytes;
        _timedOutLatency = Durations.Min(_timedOutLatency, latency);
        HighestLatency = latency > HighestLatency ? latency : HighestLatency - ((HighestLatency - latency) * write.Bytes / write.InFlightBytes);
        if (write.AdmittedAt >= _round.StartedAt)
        {
            if (!HasReferenceLatency || _round.Bytes < _referenceRound.Bytes)
                _referenceRound = _round;
            _previousRound = _round;
            _round = new Round(now, latency, latency);
        }
        // If one batch ends two round trips, its whole load has delayed both. Its writes do not complete at once, because they still pass the links.
        if (now - _previousRound.EndedAt < latency / BatchDurationDivisor)
            _previousRound.Bytes = Math.Max(_previousRound.Bytes, loadBytes);
        _round.Bytes = Math.Max(_round.Bytes, loadBytes);
        _round.OwnBytes = Math.Max(_round.OwnBytes, CompletedBytes - write.CompletedBytes);
        _round.EndedAt = now;
        if (latency < _round.LowestLatency)
            _round.LowestLatency = latency;
        if (latency > _round.HighestLatency)
            _round.HighestLatency = latency;
    }

    public void AddTimeout(in AdmissionSample write, TimeSpan latency)
    {
        // If other writes have completed meanwhile, they show the latency.
        if (write.CompletedBytes == CompletedBytes)
            _timedOutLatency = Durations.Max(_timedOutLatency, latency);
    }

    public void AddGap(TimeSpan latency, TimeSpan baseLatency, TimeSpan now)
    {
        TimeSpan gap = now - LastCompletedAt;
        if (gap >= baseLatency / 2)
            IdleTime += gap < latency ? gap : latency;
        LastCompletedAt = now;
    }

    // A round trip ends when a write completes that was admitted after its start. Bytes is the highest load of its writes.
    private record struct Round(
        TimeSpan StartedAt, TimeSpan LowestLatency, TimeSpan HighestLatency, long Bytes = 0, long OwnBytes = 0, TimeSpan EndedAt = default);
}
