namespace RaftKv.Node.Limits;

/// <summary>Decides how many bytes of writes may be in flight, from the latencies of completed writes. Not thread-safe.</summary>
/// <remarks>
/// The window grows until writes queue for half a second, and then shrinks. If that does not help, the delay was no queue of this writer, and the
/// window returns. docs/internals/admission.md has an example.
/// </remarks>
/// <param name="timeout">The request timeout.</param>
/// <param name="bytesMax">The largest window.</param>
/// <param name="feedsAnotherWindow">Whether admitted writes pass a second window, so that no renewal waits behind this one.</param>
internal sealed class AdmissionWindow(TimeSpan timeout, long bytesMax, bool feedsAnotherWindow = false)
{
    // The first window. It is also added at each growth, so that a small window gains on the large window of another writer.
    private const long StepBytes = 16 * 1024;

    // The largest window that no recent write has justified.
    private const long UnprovenBytesMax = 1024 * 1024;
    private const long AssumedBytesPerSecond = 1_000_000;

    // What a high latency alone can justify for large writes, or for the application's commands.
    private const long CautiousStartBytesMax = 128 * 1024;

    // Writers that each queue the same number of bytes at a bottleneck get similar shares of it.
    private const long OverloadQueueBytes = 1536 * 1024;

    // The others pass the queue up to three times: to the leader, back from it, and for the commit index.
    private const long LeaderOverloadQueueBytes = OverloadQueueBytes / 3;

    // A full window never rests, because only shrinking can reveal that the base latency has risen gradually.
    private const double GrowthFactorMin = 1.15;
    private const double IdleGrowthFactorMin = 2;
    private const double IdleGrowthFactorMax = 8;
    private const double ShrinkFactorMax = 0.4;
    private const double QueueDelayLimitFactor = 5.0 / 3;
    private const double LeaderQueueFactor = 0.8;
    private const double BaseLatencyDecayPerSecond = 0.03;
    private const double MinorShareMax = 1.0 / 16;

    // A very fast write may have met only caches and buffers.
    private static readonly TimeSpan CredibleLatencyMin = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan SaturationLifetime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);

    // Renewals and heartbeats wait behind the writes in flight, so a long request timeout must not lengthen the queue.
    private readonly TimeSpan _queueDelay = Min(timeout / 8, TimeSpan.FromMilliseconds(feedsAnotherWindow ? 600 : 300));
    private readonly CompletionStatistics _statistics = new();
    private readonly BaseLatencyEstimator _base = new();
    private TimeSpan _shrunkAt = TimeSpan.MinValue;
    private TimeSpan _saturatedUntil;
    private (long Bytes, long LoadBytes, TimeSpan Latency)? _beforeShrinking;

    // A latency that the other writers accept. Unlike the base latency, it allows no queue on top, or writers would outbid each other.
    private TimeSpan _toleratedLatency;

    public long Bytes { get; private set => field = Math.Min(value, bytesMax); } = Math.Min(StepBytes, bytesMax);

    /// <inheritdoc cref="AdmissionQueue.RunsApplicationCommands"/>
    public bool RunsApplicationCommands { get; set; }

    /// <inheritdoc cref="AdmissionQueue.IsLeader"/>
    public Func<bool>? IsLeader { get; set; }

    /// <inheritdoc cref="CompletionStatistics.LowestLatency"/>
    public TimeSpan LowestLatency => _statistics.LowestLatency;

    /// <summary>Records a new write, whether or not it is admitted.</summary>
    public void OnArrived(long inFlightBytes, long clusterBytes, TimeSpan now) => _base.ObserveCluster(clusterBytes, inFlightBytes > 0, now);

    public AdmissionSample OnAdmitted(long bytes, long inFlightBytes, long clusterBytes, TimeSpan wait, TimeSpan now)
    {
        // The writes after a pause may meet another bottleneck.
        if (inFlightBytes == bytes && now - _statistics.LastCompletedAt > PauseMin)
        {
            Bytes = Math.Min(Bytes, UnprovenBytesMax);
            _beforeShrinking = null;
        }
        return new AdmissionSample(now, wait, bytes, inFlightBytes, _statistics.CompletedBytes, clusterBytes, _statistics.IdleTime);
    }

    public void OnCompleted(in AdmissionSample write, long clusterBytes, bool isLastingBacklog, TimeSpan now)
    {
        Flight flight = Measure(write, clusterBytes, now);
        JudgeShrinking(write, flight, isLastingBacklog);
        _statistics.AddGap(flight.Latency, _base.Latency, now);

        bool isSaturated = now < _saturatedUntil && write.Wait > _queueDelay;
        // With group commit, a write also waits for the flush before its own. A narrow link delivers batches too, but there shrinking helps.
        TimeSpan idleTime = isSaturated ? TimeSpan.Zero : Min(_statistics.IdleTime - write.IdleTime, 2 * _base.Latency);
        TimeSpan pipelineLatency = Min(Max(_base.Latency, idleTime), (timeout / 2) - _queueDelay);
        TimeSpan queueDelay = TargetQueueDelay(write, flight, isOverloaded: isLastingBacklog || isSaturated);
        TimeSpan limit = pipelineLatency + (QueueDelayLimitFactor * queueDelay);
        if (_statistics.HighestLatency < limit)
            _toleratedLatency = TimeSpan.Zero;
        // Another writer's flood must not starve this one. A follower passes that writer's queue twice.
        if (flight.Share < MinorShareMax)
            limit += 2 * _queueDelay;

        // A deep cut shows sooner whether shrinking helps, but with a short queue it would leave the link idle.
        double shrinkFactorMax = queueDelay < LeaderQueueFactor * _queueDelay ? 1 : ShrinkFactorMax;
        if (flight.Latency > Max(limit, _toleratedLatency))
            Shrink(write, Math.Min(shrinkFactorMax, (pipelineLatency + queueDelay) / flight.Latency), flight.LoadBytes, now);
        else if (write.AdmittedAt >= _shrunkAt)
            Grow(write, flight, pipelineLatency + queueDelay, isLastingBacklog ? TimeSpan.Zero : idleTime);
    }

    /// <summary>Records a write that has ended without a response.</summary>
    public void OnFailed(in AdmissionSample write, TimeSpan now)
    {
        // A write that has spent most of its time waiting for admission does not show that the window is too large.
        TimeSpan latency = now - write.AdmittedAt;
        if (write.Wait + latency <= timeout * 0.9 || latency < timeout / 2)
            return;
        Shrink(write, _queueDelay / latency, loadBytes: 0, now);
        _beforeShrinking = null;
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;

    private Flight Measure(in AdmissionSample write, long clusterBytes, TimeSpan now)
    {
        TimeSpan latency = Max(now - write.AdmittedAt, TimeSpan.FromTicks(1));
        long ownBytes = _statistics.CompletedBytes + write.Bytes - write.CompletedBytes;
        long loadBytes = Math.Max(ownBytes, clusterBytes - write.ClusterBytes);
        _statistics.AddLatency(write, latency, loadBytes, now);
        // Under a backlog, no write is fast enough to show that the base latency has fallen. A small error is harmless.
        if (write.Wait > TimeSpan.Zero && _base.Latency > _queueDelay)
            _base.Latency *= Math.Exp(-BaseLatencyDecayPerSecond * Min(latency, now - _statistics.LastCompletedAt).TotalSeconds);
        _base.ObserveCluster(clusterBytes, hasWaited: false, now);
        _base.Add(latency, write.Bytes, loadBytes, loadBytes / _statistics.HighestLatency.TotalSeconds, now);
        return new Flight(latency, ownBytes, loadBytes);
    }

    private TimeSpan TargetQueueDelay(in AdmissionSample write, Flight flight, bool isOverloaded)
    {
        // A follower's renewal passes the leader's queue twice: with the heartbeat that confirms it, and as a response.
        bool isLeaderBacklog = write.Wait > TimeSpan.Zero && IsLeader?.Invoke() == true;
        TimeSpan delayMax = isLeaderBacklog && !feedsAnotherWindow ? LeaderQueueFactor * _queueDelay : _queueDelay;
        if (!isOverloaded)
            return delayMax;
        // A long queue now only delays the other writers. With one base latency of queue, a shrunk window still fills the link.
        long queueBytes = isLeaderBacklog && flight.Share < 0.9 ? LeaderOverloadQueueBytes : OverloadQueueBytes;
        return Min(delayMax, Max(Max(_queueDelay / 5, _base.Latency), flight.Latency * queueBytes / flight.OwnBytes));
    }

    private void Grow(in AdmissionSample write, Flight flight, TimeSpan targetLatency, TimeSpan idleTime)
    {
        // Its own latency would overstate the rate of a write that was admitted just before a large batch completed.
        TimeSpan latency = Max(_statistics.HighestLatency, CredibleLatencyMin);
        // At a high latency, a burst has few round trips before its deadline.
        double factorMin = idleTime >= 0.8 * latency
            ? Math.Clamp(1 + (QueueDelayLimitFactor * _queueDelay / _statistics.LatencyOfLoad), IdleGrowthFactorMin, IdleGrowthFactorMax)
            : GrowthFactorMin;
        // A client's write can pass earlier ones, and then proves nothing about their bytes.
        long provenBytes = Math.Min(flight.OwnBytes, write.InFlightBytes);
        Bytes = Math.Max(Bytes, StepBytes + (long)(provenBytes * Math.Max(factorMin, targetLatency / latency)));
        if (write.Wait == TimeSpan.Zero)
            Bytes = Math.Max(Bytes, StartBytes(flight));
    }

    // A high latency of few bytes is that of a slow flush or a long distance, unless the application's own code has caused it.
    private long StartBytes(Flight flight) => Math.Min(
        (long)(_base.Latency.TotalSeconds * AssumedBytesPerSecond),
        RunsApplicationCommands || flight.LoadBytes > StepBytes ? CautiousStartBytesMax : UnprovenBytesMax);

    private void Shrink(in AdmissionSample write, double factor, long loadBytes, TimeSpan now)
    {
        // A write in a nearly empty window says nothing about the window's size.
        if (write.InFlightBytes < Bytes / 2)
            return;
        if (write.AdmittedAt >= _shrunkAt)
        {
            _beforeShrinking ??= (Bytes, loadBytes, _statistics.HighestLatency);
            _shrunkAt = now;
            _toleratedLatency = TimeSpan.Zero;
        }
        Bytes = Math.Min(Bytes, (long)(write.InFlightBytes * factor));
    }

    private void JudgeShrinking(in AdmissionSample write, Flight flight, bool isLastingBacklog)
    {
        if (_beforeShrinking is not { } before)
            return;
        if (write.AdmittedAt < _shrunkAt)
        {
            _beforeShrinking = (before.Bytes, Math.Max(before.LoadBytes, flight.LoadBytes), Max(before.Latency, flight.Latency));
            return;
        }
        double latencyRatio = flight.Latency / before.Latency;
        // A lone write can save one of two flushes, so only a larger gain proves that the load was the cause.
        if (latencyRatio < 0.45)
            _saturatedUntil = write.AdmittedAt + SaturationLifetime;
        if (Bytes >= before.Bytes)
        {
            _beforeShrinking = null;
            return;
        }
        // Only the end of a batch shows its whole load.
        if (write.InFlightBytes < Bytes / 2)
            return;
        if (latencyRatio >= 0.7 && flight.LoadBytes <= Math.Min(1, latencyRatio) * before.LoadBytes / 2)
        {
            // The load has halved, so it has not caused the latency. Twice the window clears the backlog that the shrinking has left.
            _base.Latency = flight.Latency;
            _saturatedUntil = TimeSpan.Zero;
            Bytes = (long)(2 * before.Bytes * Math.Min((flight.Latency + _queueDelay) / before.Latency, 2));
        }
        else if (latencyRatio is >= 0.9 and <= 1.25 && flight.Share <= 1.0 / 6 && !isLastingBacklog)
        {
            // The other writers keep their load, because they know a base latency that this writer has had no chance to measure.
            // In a lasting backlog, many flooding writers would tolerate each other's queues step by step.
            _toleratedLatency = Min(1.1 * Max(flight.Latency, before.Latency), timeout / 2);
            Bytes = before.Bytes;
        }
        else if (latencyRatio >= 0.7 || flight.Latency > _base.Latency + (QueueDelayLimitFactor * _queueDelay))
        {
            return;
        }
        _beforeShrinking = null;
    }

    /// <summary>What happened while a write was in flight.</summary>
    /// <param name="Latency">How long that was.</param>
    /// <param name="OwnBytes">What this writer completed, including the write.</param>
    /// <param name="LoadBytes">What all writers completed.</param>
    private readonly record struct Flight(TimeSpan Latency, long OwnBytes, long LoadBytes)
    {
        public double Share => (double)OwnBytes / LoadBytes;
    }
}
