namespace RaftKv.Node.Limits;

/// <summary>Measures the rate that a writer completes while none of its writes waits. A flood does not raise it. Not thread-safe.</summary>
internal sealed class SteadyRateMeter
{
    // Below this part of the steady rate, the capacity has fallen. A varying latency lets some writes reach the whole rate.
    private const double CarriedShareMin = 0.7;

    // A latency that rises by this part of the elapsed time shows a growing queue.
    private const double LatencySlopeMax = 0.2;

    private static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan FastLatencyMax = TimeSpan.FromMilliseconds(350);
    private static readonly TimeSpan LongWaitMin = TimeSpan.FromMilliseconds(400);

    // A few bytes in a very short time may have met only buffers.
    private static readonly TimeSpan ThroughputLatencyMin = TimeSpan.FromMilliseconds(300);

    private TimeSpan _intervalStartedAt;
    private long _intervalBytes;
    private TimeSpan _latencyAtIntervalStart;
    private RecentMaximum _bytesPerSecond;

    // The highest throughput since a write was fast and had not waited.
    private double _carriedBytesPerSecond;

    /// <summary>The highest rate of the last five to ten seconds.</summary>
    public double BytesPerSecond => _bytesPerSecond.Value;

    public void Forget() => _bytesPerSecond = default;

    /// <summary>Records a completed write. Returns whether shrinking has cured the latency at a throughput far below the rate.</summary>
    /// <param name="write">The write.</param>
    /// <param name="flightBytes">What this writer completed while the write was in flight.</param>
    /// <param name="now">The time.</param>
    public bool OnCompleted(in AdmissionSample write, long flightBytes, TimeSpan now)
    {
        bool hasWaited = write.Wait > TimeSpan.Zero;
        TimeSpan latency = now - write.AdmittedAt;
        _intervalBytes += write.Bytes;
        if (hasWaited || now - _intervalStartedAt >= IntervalMin)
        {
            TimeSpan interval = now - _intervalStartedAt;
            double rate = hasWaited ? 0 : _intervalBytes / interval.TotalSeconds;
            // A flood fills a queue before any of its writes waits. The rate at which that queue drains is the capacity, and no steady load.
            bool isQueueGrowing = latency - _latencyAtIntervalStart > LatencySlopeMax * interval;
            _bytesPerSecond.Add(isQueueGrowing ? Math.Min(rate, BytesPerSecond) : rate, now);
            (_intervalStartedAt, _intervalBytes, _latencyAtIntervalStart) = (now, 0, latency);
        }

        bool isFast = latency < FastLatencyMax;
        bool hasCapacityFallen = isFast && write.Wait > LongWaitMin && _carriedBytesPerSecond < CarriedShareMin * BytesPerSecond;
        _carriedBytesPerSecond = isFast && !hasWaited
            ? 0
            : Math.Max(_carriedBytesPerSecond, flightBytes / Durations.Max(latency, ThroughputLatencyMin).TotalSeconds);
        return hasCapacityFallen;
    }
}
