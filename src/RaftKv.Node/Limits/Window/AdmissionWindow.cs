using static RaftKv.Node.Limits.Durations;

namespace RaftKv.Node.Limits;

/// <summary>Decides how many bytes of writes may be in flight, from the latencies of completed writes. Not thread-safe.</summary>
/// <remarks>
/// The window grows until writes queue for half a second, and then shrinks. If a light load is slow too, the delay was no queue, and the window is
/// restored. docs/internals/admission.md has an example.
/// </remarks>
/// <param name="timeout">The request timeout.</param>
/// <param name="bytesMax">The largest window.</param>
/// <param name="feedsAnotherWindow">Whether admitted writes pass a second window, so that no renewal waits behind this one.</param>
internal sealed class AdmissionWindow(TimeSpan timeout, long bytesMax, bool feedsAnotherWindow = false)
{
    // How many writes are admitted however large they are, so that one is transmitted while the other is flushed.
    private const int WritesInFlightMin = 2;

    // The first window. It is also added at each growth, so that a small window gains on the large window of another writer.
    private const long StepBytes = 16 * 1024;

    // The largest window that no recent write has justified.
    private const long UnprovenBytesMax = 1024 * 1024;
    private const long AssumedBytesPerSecond = 1_000_000;

    // What a high latency alone can justify for large writes, or for the application's commands.
    private const long CautiousStartBytesMax = 128 * 1024;

    // Writers that each queue the same number of bytes at a bottleneck get similar shares of it.
    private const long BacklogQueueBytes = 1536 * 1024;

    // The others pass the queue up to three times: to the leader, back from it, and for the commit index.
    private const long LeaderBacklogQueueBytes = BacklogQueueBytes / 3;

    // A full window never rests, because only shrinking can reveal that the base latency has risen gradually.
    private const double GrowthFactorMin = 1.15;
    private const double IdleGrowthFactorMin = 2;
    private const double IdleGrowthFactorMax = 8;
    private const double ShrinkFactorMax = 0.3;
    private const double QueueDelayLimitFactor = 5.0 / 3;
    private const double ObjectQueueDelayLimitFactor = 5;
    private const double LeaderQueueFactor = 0.8;
    private const double MinorShareMax = 1.0 / 16;
    private const double AcceptedLatencyFactor = 1.1;

    // One part carries the steady load, and the other clears the backlog that the shrinking has left.
    private const double RestoredLoadFactor = 2;

    // A multiple of the target queue: 2.5 s by default. An older probe has met a stall or a pause.
    private const double SlowProbeFactorMax = 25.0 / 3;

    // A call with two steps can wait for this many flushes.
    private const int FlushesPerWriteMax = 4;

    // A very fast write may have met only caches and buffers.
    private static readonly TimeSpan CredibleLatencyMin = TimeSpan.FromMilliseconds(10);

    // At a lower base latency, growing restores the window soon enough.
    private static readonly TimeSpan SlowBaseLatencyMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);

    // Writers with long backlogs send in bursts. On a shared link, such a burst delays all responses, and the cluster seems silent.
    private static readonly TimeSpan LongWaitMin = TimeSpan.FromSeconds(1);

    // Renewals and heartbeats wait behind the writes in flight, so a long request timeout must not lengthen the queue.
    private readonly TimeSpan _queueDelay = Min(timeout / 8, TimeSpan.FromMilliseconds(feedsAnotherWindow ? 600 : 300));
    private readonly CompletionStatistics _statistics = new();
    private readonly BaseLatencyEstimator _base = new();
    private readonly SilenceMeter _silences = new();
    private readonly SteadyRateMeter _steadyRate = new();
    private TimeSpan _shrunkAt = TimeSpan.MinValue;
    private AdmissionSample _lastCompleted;

    // A latency that shrinking has recently failed to cure. It prevents another cut, but no growth relies on it, because the cause may be gone.
    private RecentMaximum _toleratedSeconds;

    // A latency that the other writers accept. Unlike the base latency, it allows no queue on top, or writers would outbid each other.
    private TimeSpan _acceptedLatency;
    private IneffectiveShrinkDetector _ineffectiveShrinks;
    private ShrinkProbe _probe;
    private SaturationDetector _saturation;
    private CongestionTracker _congestion;

    public long Bytes { get; private set => field = Math.Min(value, bytesMax); } = Math.Min(StepBytes, bytesMax);

    /// <inheritdoc cref="AdmissionQueue.RunsApplicationCommands"/>
    public bool RunsApplicationCommands { get; set; }

    /// <inheritdoc cref="AdmissionQueue.IsLeader"/>
    public Func<bool>? IsLeader { get; set; }

    /// <inheritdoc cref="CompletionStatistics.LowestLatency"/>
    public TimeSpan LowestLatency => _statistics.LowestLatency;

    /// <inheritdoc cref="CompletionStatistics.ExpectedLatency"/>
    public TimeSpan ExpectedLatency => _statistics.ExpectedLatency;

    /// <inheritdoc cref="CongestionTracker.IsNarrow"/>
    public bool IsLinkNarrow => _congestion.IsNarrow;

    private bool IsMember => IsLeader is not null;

    // Only the first writes rely on an assumed bandwidth. Later, a slow write may have met other writers' queues on a narrow link.
    private bool IsCold => _statistics.CompletedBytes <= 2 * Math.Max(StepBytes, _lastCompleted.Bytes);

    // Rounded to whole writes, because the cluster also counts each write's envelope, and may apply a small entry of its own in the same batch.
    private long LightestLoadBytes => (long)((WritesInFlightMin + 0.5) * _lastCompleted.Bytes);

    // A queue that is still growing takes longer to drain, so the probe then gets up to twice the limit of the queue.
    private TimeSpan SlowProbeAgeMin => QueueDelayLimitFactor * _queueDelay * Math.Clamp(_saturation.Slowdown - 1, 1, 2);

    /// <summary>Returns whether another write may be admitted beside those in flight.</summary>
    public bool HasRoom(long inFlightBytes, int inFlightCount) =>
        inFlightBytes < (_congestion.IsCongested ? Math.Min(Bytes, StepBytes) : Bytes)
        // If a link needs seconds for a few large writes, two of each writer would all time out.
        || inFlightCount < (IsLinkNarrow && ExpectedLatency > timeout / 4 ? 1 : WritesInFlightMin);

    /// <summary>Records the load between completions. Call it for each new write, and regularly while writes wait.</summary>
    public void Observe(in ObservedLoad load)
    {
        if (load.InFlightBytes == 0)
            _probe.OnWindowEmpty();
        Observe(load, hasCompleted: false);
    }

    public AdmissionSample OnAdmitted(long bytes, in ObservedLoad load, TimeSpan wait)
    {
        // The writes after a pause may meet another bottleneck.
        if (load.InFlightBytes == bytes && load.Now - _statistics.LastCompletedAt > PauseMin)
            Bytes = Math.Min(Bytes, UnprovenBytesMax);
        AdmissionSample write = new(load.Now, wait, bytes, load.InFlightBytes, _statistics.CompletedBytes, load.ClusterBytes, _statistics.IdleTime);
        _silences.OnAdmitted(write);
        _probe.OnAdmitted(load.Now);
        return write;
    }

    public void OnCompleted(in AdmissionSample write, in ObservedLoad load, bool isLastingBacklog)
    {
        Flight flight = Measure(write, load);
        // With group commit, a write also waits for the flush before its own. A saturated link is never idle.
        TimeSpan idleTime = Min(_statistics.IdleTime - write.IdleTime, 2 * _base.Latency);
        TimeSpan pipelineLatency = IsLinkNarrow ? TimeSpan.Zero : Min(Max(_base.Latency, idleTime), (timeout / 2) - _queueDelay);
        TimeSpan queueDelay = TargetQueueDelay(write, flight);
        TimeSpan queueDelayLimit = QueueDelayLimit(queueDelay, flight, isLastingBacklog);
        // A steady load must not pay for another cut every few seconds. A flood makes writes wait, which lets the tolerance expire.
        _toleratedSeconds.Add(write.Wait == TimeSpan.Zero ? Math.Min(flight.Latency.TotalSeconds, _toleratedSeconds.Value) : 0, load.Now);
        if (_ineffectiveShrinks.OnCompleted(write.AdmittedAt, flight.Latency, load.Now) is { } before && !IsSaturated(load.Now))
        {
            Bytes = Math.Max(Bytes, Math.Max(before.WindowBytes, SteadyLoadBytesAt(before.Latency)));
            _acceptedLatency = Min(AcceptedLatencyFactor * before.Latency, timeout / 2);
        }
        if (_statistics.HighestLatency < pipelineLatency + (QueueDelayLimitFactor * queueDelay))
            _acceptedLatency = TimeSpan.Zero;
        TimeSpan growthLimit = Max(pipelineLatency + queueDelayLimit, _acceptedLatency);

        // A deep cut shows whether the load causes the latency, but with a short queue it would leave the link idle.
        double shrinkFactorMax = queueDelay < LeaderQueueFactor * _queueDelay ? 1 : ShrinkFactorMax;
        if (flight.Latency > Max(growthLimit, TimeSpan.FromSeconds(_toleratedSeconds.Value) + queueDelayLimit))
        {
            // The few members shrink at about the same time. One of many clients cannot expect its own cut to shorten the queue.
            if (write.AdmittedAt >= _shrunkAt && (IsMember || flight.Share > 0.5))
                _probe.OnShrinking();
            Shrink(write, Math.Min(shrinkFactorMax, (pipelineLatency + queueDelay) / flight.Latency), isLastingBacklog, load.Now);
        }
        else if (flight.Latency <= growthLimit && write.AdmittedAt >= _shrunkAt)
        {
            Grow(write, flight, pipelineLatency + queueDelay, idleTime, isLastingBacklog);
        }
    }

    /// <summary>Records a write that has ended without a response.</summary>
    public void OnFailed(in AdmissionSample write, in ObservedLoad load, bool isLastingBacklog)
    {
        TimeSpan latency = load.Now - write.AdmittedAt;
        if (write.Wait + latency <= timeout * 0.9)
            return;
        if (latency >= timeout / 2)
        {
            // A window with room is not to blame for a stall or a lost write. But timeouts also keep a restored window from filling.
            if (load.InFlightBytes + write.Bytes < Bytes && !HasMetQueue(write, load))
                return;
            Shrink(write, _queueDelay / latency, isLastingBacklog, load.Now);
            // Either would restore the window that has caused the timeout.
            _steadyRate.Forget();
            _ineffectiveShrinks = default;
        }
        else if (load.ClusterBytes != write.ClusterBytes || !IsMember)
        {
            // The write was sent too late. A slow cluster still applies such writes, but a stalled one does not. A client cannot see which it is.
            _statistics.AddTimeout(write, latency);
        }
    }

    /// <summary>Records that a write has been applied after its call had timed out.</summary>
    public void OnAppliedLate(in AdmissionSample write, TimeSpan now) => _statistics.AddTimeout(write, now - write.AdmittedAt);

    private bool IsSaturated(TimeSpan now) => IsLinkNarrow || _saturation.IsSaturated(now);

    // A stalled cluster completes nothing. A client's write that a later one has passed was lost, whereas a member repeats such a write.
    private bool HasMetQueue(in AdmissionSample write, in ObservedLoad load) =>
        load.ClusterBytes != write.ClusterBytes && (IsMember || _lastCompleted.AdmittedAt <= write.AdmittedAt);

    private void Observe(in ObservedLoad load, bool hasCompleted)
    {
        LoadedDelay? silence = _silences.Observe(load, hasCompleted, countsOwnSilences: _lastCompleted.Wait > LongWaitMin);
        bool hasMeasuredBase = _base.Update(silence, LightestLoadBytes, load.Now);
        TimeSpan probeAge = _probe.AgeAt(load.Now), probeAgeMax = SlowProbeFactorMax * _queueDelay;
        _congestion.Observe(load);
        if (IsLinkNarrow && _congestion.IsCongested)
        {
            Bytes = Math.Min(Bytes, StepBytes);
            _shrunkAt = load.Now;
            _toleratedSeconds = default;
            _acceptedLatency = TimeSpan.Zero;
        }
        // A restored window would now queue several seconds of writes ahead of the renewals and heartbeats.
        if (IsSaturated(load.Now))
        {
            _steadyRate.Forget();
            return;
        }
        if (hasMeasuredBase && _base.Latency >= SlowBaseLatencyMin)
        {
            TimeSpan latency = Max(_base.Latency, Min(2 * _base.Latency, _base.HeavyLatency));
            Restore(latency, Min(FlushesPerWriteMax * _base.Latency, _base.HeavyLatency), load.Now);
            if (_lastCompleted.Wait == TimeSpan.Zero && IsCold)
                Bytes = Math.Max(Bytes, StartBytes());
        }
        // The latency may still be rising, so twice the probe's age is tolerated.
        if (probeAge > SlowProbeAgeMin && probeAge < probeAgeMax && _steadyRate.BytesPerSecond > 0)
            Restore(probeAge, Min(2 * probeAge, probeAgeMax), load.Now);
    }

    private Flight Measure(in AdmissionSample write, in ObservedLoad load)
    {
        TimeSpan latency = Max(load.Now - write.AdmittedAt, TimeSpan.FromTicks(1));
        long ownBytes = _statistics.CompletedBytes + write.Bytes - write.CompletedBytes;
        long loadBytes = Math.Max(ownBytes, load.ClusterBytes - write.ClusterBytes);
        _statistics.AddLatency(write, latency, loadBytes, load.Now);
        // Restoring would only build the queue again. A client's write can be fast by chance, because it does not wait for earlier ones.
        // No window is restored for more than half of the timeout. TCP delivers in bursts, which can hide such a queue from the detector.
        if ((_steadyRate.OnCompleted(write, ownBytes, load.Now) && IsMember) || latency > timeout / 2)
            _steadyRate.Forget();
        _saturation.OnCompleted(write, load.Now);
        Observe(load, hasCompleted: true);
        _probe.OnCompleted(write.AdmittedAt);
        _base.AddWrite(new LoadedDelay(latency, loadBytes, load.Now), _statistics.HighestLatency);
        _statistics.AddGap(latency, _base.Latency, load.Now);
        _lastCompleted = write;
        return new Flight(latency, ownBytes, loadBytes);
    }

    private TimeSpan TargetQueueDelay(in AdmissionSample write, Flight flight)
    {
        if (write.Wait == TimeSpan.Zero)
            return _queueDelay;
        // A follower's renewal passes the leader's queue twice: with the heartbeat that confirms it, and as a response.
        bool isLeader = IsLeader?.Invoke() == true;
        TimeSpan delayMax = isLeader && !feedsAnotherWindow ? LeaderQueueFactor * _queueDelay : _queueDelay;
        // In a backlog, a long queue only delays the other writers, and gives the garbage collector more objects to trace. With one base latency of
        // queue, a shrunk window still fills the link.
        long queueBytes = isLeader && flight.Share < 0.9 ? LeaderBacklogQueueBytes : BacklogQueueBytes;
        return Min(delayMax, Max(Max(_queueDelay / 5, _base.Latency), flight.Latency * queueBytes / flight.OwnBytes));
    }

    private TimeSpan QueueDelayLimit(TimeSpan queueDelay, Flight flight, bool isLastingBacklog)
    {
        // An object sends one batch at a time, so slow flushes give it a real queue. No renewal waits behind it.
        if (feedsAnotherWindow && !isLastingBacklog)
            return ObjectQueueDelayLimitFactor * _queueDelay;
        // Another writer's flood must not starve this one. A follower passes that writer's queue twice.
        return (QueueDelayLimitFactor * queueDelay) + (flight.Share < MinorShareMax ? 2 * _queueDelay : TimeSpan.Zero);
    }

    private void Grow(in AdmissionSample write, Flight flight, TimeSpan targetLatency, TimeSpan idleTime, bool isLastingBacklog)
    {
        // Its own latency would overstate the rate of a write that was admitted just before a large batch completed.
        TimeSpan latency = Max(_statistics.HighestLatency, CredibleLatencyMin);
        double factorMin = isLastingBacklog ? GrowthFactorMin : BurstGrowthFactor(write, isIdle: idleTime >= 0.8 * latency);
        // A client's write can pass earlier ones, and then proves nothing about their bytes.
        long provenBytes = Math.Min(flight.OwnBytes, write.InFlightBytes);
        Bytes = Math.Max(Bytes, StepBytes + (long)(provenBytes * Math.Max(factorMin, targetLatency / latency)));
    }

    // At a high latency, a burst has few round trips before its deadline. An object's latency rises by three times as much as a flush's.
    private double BurstGrowthFactor(in AdmissionSample write, bool isIdle)
    {
        if (isIdle)
            return Math.Clamp(1 + (QueueDelayLimitFactor * _queueDelay / _statistics.LatencyOfLoad), IdleGrowthFactorMin, IdleGrowthFactorMax);
        return _statistics.HasGrownWithoutQueue || (feedsAnotherWindow && write.Wait == TimeSpan.Zero) ? IdleGrowthFactorMin : GrowthFactorMin;
    }

    private void Shrink(in AdmissionSample write, double factor, bool isLastingBacklog, TimeSpan now)
    {
        if (write.AdmittedAt >= _shrunkAt)
        {
            _ineffectiveShrinks.OnShrinking(Bytes, _statistics.HighestLatency, isLastingBacklog, now);
            _shrunkAt = now;
            _acceptedLatency = TimeSpan.Zero;
        }
        Bytes = Math.Min(Bytes, (long)(write.InFlightBytes * factor));
    }

    private void Restore(TimeSpan latency, TimeSpan toleratedLatency, TimeSpan now)
    {
        Bytes = Math.Max(Bytes, SteadyLoadBytesAt(latency));
        _toleratedSeconds.Add(Min(toleratedLatency, timeout / 2).TotalSeconds, now);
    }

    // Only a rate that needed no waiting is restored, so this cannot feed a flood. On a very narrow link, even one step would keep the queue long.
    private long SteadyLoadBytesAt(TimeSpan latency) => _steadyRate.BytesPerSecond > 0
        ? StepBytes + (long)(RestoredLoadFactor * _steadyRate.BytesPerSecond * Min(latency, timeout / 2).TotalSeconds)
        : 0;

    // A high latency of few bytes is that of a slow flush or a long distance, unless the application's own code has caused it.
    private long StartBytes() => Math.Min(
        (long)(_base.Latency.TotalSeconds * AssumedBytesPerSecond),
        RunsApplicationCommands || _base.LightBytes > StepBytes ? CautiousStartBytesMax : UnprovenBytesMax);

    /// <summary>What happened while a write was in flight.</summary>
    /// <param name="Latency">How long that was.</param>
    /// <param name="OwnBytes">What this writer completed, including the write.</param>
    /// <param name="LoadBytes">What all writers completed.</param>
    private readonly record struct Flight(TimeSpan Latency, long OwnBytes, long LoadBytes)
    {
        public double Share => (double)OwnBytes / LoadBytes;
    }
}
