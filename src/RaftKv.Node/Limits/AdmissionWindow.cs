namespace RaftKv.Node.Limits;

/// <summary>Decides how many bytes of writes may be in flight, from the latencies of completed writes. Not thread-safe.</summary>
/// <remarks>
/// Writes complete in order, so the bytes in flight at a write's admission, divided by its latency, are a rate that the cluster has reached. The
/// window is that rate times the unloaded latency, plus a short queue. docs/internals/admission.md gives the reasons for each rule.
/// </remarks>
/// <param name="timeout">The request timeout.</param>
/// <param name="bytesMax">The largest window.</param>
internal sealed class AdmissionWindow(TimeSpan timeout, long bytesMax)
{
    public const long InitialBytes = 128 * 1024;

    // The window until the first write completes. On a narrow link, the time to transfer more would pass for unloaded latency.
    private const long ColdBytes = 16 * 1024;
    private const long BytesMin = 8 * 1024;
    private const int GrowthFactorMax = 4;

    // Writers that each queue the same number of bytes at a bottleneck get similar shares of it.
    private const long QueuedBytesTarget = 1024 * 1024;
    private const long QueuedBytesMin = 32 * 1024;

    private static readonly TimeSpan UnloadedLatencyLifetime = TimeSpan.FromSeconds(30);

    // Renewals and heartbeats wait behind the writes in flight, so a long request timeout must not lengthen the queue.
    private readonly TimeSpan _delayMax = TimeSpan.FromTicks(Math.Min(timeout.Ticks / 5, TimeSpan.TicksPerSecond));

    private bool _isCold = true;
    private long _measuredBytes;
    private long _startBytes = InitialBytes;
    private TimeSpan _unloadedLatency = TimeSpan.FromDays(1);
    private TimeSpan _unloadedLatencySeenAt;
    private TimeSpan _lowestLatencySinceProbe = TimeSpan.FromDays(1);
    private TimeSpan _lastCompletionAt;
    private TimeSpan _lastLatency;
    private TimeSpan _previousRoundLatency;
    private TimeSpan _roundStartedAt;

    // The highest latency among about the last window of writes.
    private TimeSpan _recentLatency;

    // A latency that a smaller window did not shorten.
    private TimeSpan _toleratedLatency;
    private TimeSpan _shrunkAt = TimeSpan.MinValue;
    private (long Bytes, TimeSpan Latency)? _beforeShrinking;

    public long Bytes { get; private set; } = Math.Min(ColdBytes, bytesMax);

    public bool IsLeader { get; set; }

    /// <inheritdoc cref="AdmissionQueue.RunsApplicationCommands"/>
    public bool RunsApplicationCommands { get; set; }

    /// <summary>The latency that two round trips in a row have had. One slow round trip, as during an election, predicts nothing.</summary>
    public TimeSpan ExpectedLatency => Min(_lastLatency, _previousRoundLatency);

    // A follower's write is transmitted to the leader and back, and then its commit index waits behind later entries.
    private double QueueFactor => IsLeader ? 0.5 : 1.5;

    // With group commit, a write also waits for the flush before its own. The third part lets the window grow.
    private TimeSpan PipelineLatency => _unloadedLatency + Min(2 * _unloadedLatency, timeout / 8);

    /// <summary>Forgets a large window after a pause, because the next writes may meet another bottleneck.</summary>
    public void OnFirstWrite(TimeSpan now)
    {
        if (now - _lastCompletionAt > _delayMax)
            Resize(Math.Min(_measuredBytes, (long)(QueuedBytesTarget * QueueFactor)));
    }

    public void OnCompleted(in AdmissionSample write, TimeSpan now)
    {
        TimeSpan latency = TimeSpan.FromTicks(Math.Max(1, (now - write.AdmittedAt).Ticks));
        if (write.AdmittedAt >= _roundStartedAt)
        {
            _previousRoundLatency = _lastLatency;
            _roundStartedAt = now;
        }
        _lastLatency = latency;
        _lastCompletionAt = now;
        _recentLatency = latency > _recentLatency ? latency : _recentLatency - ((_recentLatency - latency) * write.Bytes / write.InFlightBytes);
        UpdateUnloadedLatency(write, latency, now);
        if (latency <= PipelineLatency + _delayMax)
        {
            _toleratedLatency = TimeSpan.Zero;
            _beforeShrinking = null;
            // Its own latency would overstate the rate of a write that was admitted just before a large batch completed.
            if (GrowthFactorMax * write.InFlightBytes > _measuredBytes)
                Resize(Math.Max(_measuredBytes, Math.Min(TargetBytes(write, _recentLatency), GrowthFactorMax * write.InFlightBytes)));
        }
        else if (latency > _toleratedLatency && HasFilledWindow(write))
        {
            OnSlowWrite(write, latency, now);
        }
    }

    public void OnTimedOut(in AdmissionSample write, TimeSpan now)
    {
        if (!HasFilledWindow(write))
            return;
        _beforeShrinking = null;
        Shrink(write, timeout, now);
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    // Other writes say nothing about the current size.
    private bool HasFilledWindow(in AdmissionSample write) => write.AdmittedAt >= _shrunkAt && write.InFlightBytes >= Bytes / 2;

    private void OnSlowWrite(in AdmissionSample write, TimeSpan latency, TimeSpan now)
    {
        if (_beforeShrinking is { } before && latency < timeout / 2 && (latency - before.Latency).Duration() < before.Latency / 5)
        {
            _toleratedLatency = latency * 1.25;
            _beforeShrinking = null;
            Resize(before.Bytes);
            return;
        }
        _beforeShrinking = (Bytes, latency);
        Shrink(write, latency, now);
    }

    private void Shrink(in AdmissionSample write, TimeSpan latency, TimeSpan now)
    {
        _shrunkAt = now;
        _startBytes = BytesMin;
        Resize(Math.Min(Bytes / 2, TargetBytes(write, latency)));
    }

    private long TargetBytes(in AdmissionSample write, TimeSpan latency)
    {
        double bytesPerTick = (double)write.InFlightBytes / latency.Ticks;
        double bytesInDelayMax = bytesPerTick * _delayMax.Ticks;
        double queuedBytes = QueueFactor * Math.Clamp(QueuedBytesTarget, bytesInDelayMax / 16, (bytesInDelayMax / 3) + QueuedBytesMin);
        return (long)Math.Min((bytesPerTick * PipelineLatency.Ticks) + queuedBytes, bytesPerTick * timeout.Ticks / 2);
    }

    // A latency under load must not count as unloaded, or competing writers would lengthen each other's queues step by step.
    private void UpdateUnloadedLatency(in AdmissionSample write, TimeSpan latency, TimeSpan now)
    {
        bool isLightLoad = write.InFlightBytes <= (_isCold ? ColdBytes : InitialBytes / 2);
        // Nothing confirms the very first latency. It may also be the time that the application's commands took.
        long startBytesMax = !_isCold ? bytesMax : RunsApplicationCommands ? InitialBytes : QueuedBytesTarget;
        _isCold = false;
        _lowestLatencySinceProbe = Min(latency, _lowestLatencySinceProbe);
        if (write.IsProbe && isLightLoad)
        {
            // One probe may have met a flood that had just begun, but that explains only a short delay.
            TimeSpan confirmedLatency = _lowestLatencySinceProbe;
            _unloadedLatency = latency > _delayMax / 4 ? latency : confirmedLatency;
            _unloadedLatencySeenAt = now;
            _lowestLatencySinceProbe = latency;
            _startBytes = Math.Min(StartBytesFor(confirmedLatency), startBytesMax);
            Resize(_measuredBytes);
        }
        else if (latency <= _unloadedLatency || (isLightLoad && now - _unloadedLatencySeenAt > UnloadedLatencyLifetime))
        {
            _unloadedLatency = latency;
            _unloadedLatencySeenAt = now;
            _startBytes = Math.Min(_startBytes, StartBytesFor(latency));
            Resize(_measuredBytes);
        }
    }

    // A burst must reach the largest window within half the timeout, if the window doubles once in three latencies.
    private long StartBytesFor(TimeSpan latency) => Math.Max(InitialBytes, (long)(bytesMax * double.Exp2(-(timeout / latency) / 6)));

    private void Resize(long measuredBytes)
    {
        _measuredBytes = measuredBytes;
        Bytes = Math.Min(_isCold ? ColdBytes : Math.Max(measuredBytes, _startBytes), bytesMax);
    }
}
