namespace RaftKv.Node.Limits;

/// <summary>Notices that the capacity has fallen far below a steady load. Not thread-safe.</summary>
/// <remarks>
/// The writes then keep completing at less than a third of the pace at which they were admitted. A higher latency spreads them out only once, or
/// only a little. Until the queues of all writers have drained, even a light load is slow, so it says nothing about the base latency.
/// </remarks>
internal struct SaturationDetector
{
    private const int SlowdownMin = 3;

    // A higher delay reaches the four links of a follower's write one after another, and may rise again meanwhile.
    private const int SlowSamplesMin = 7;

    // About the last three samples count.
    private const double SampleDecay = 0.7;

    // Longer than the completions of one batch take.
    private static readonly TimeSpan SampleIntervalMin = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan SlowLatencyMin = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan DrainingTime = TimeSpan.FromSeconds(5);

    private (TimeSpan AdmittedAt, TimeSpan CompletedAt) _lastSample;
    private (TimeSpan Admissions, TimeSpan Completions) _recentIntervals;
    private int _slowSampleCount;
    private TimeSpan _saturatedUntil;

    /// <summary>How many times as long the recent writes took to complete as to be admitted. It is 1 at any constant latency.</summary>
    public readonly double Slowdown => _recentIntervals.Completions / Durations.Max(_recentIntervals.Admissions, TimeSpan.FromTicks(1));

    public readonly bool IsSaturated(TimeSpan now) => now < _saturatedUntil;

    public void OnCompleted(in AdmissionSample write, TimeSpan now)
    {
        // Waiters are admitted in bursts, so their pace is not that of the load.
        if (write.Wait > TimeSpan.Zero || now - _lastSample.CompletedAt < SampleIntervalMin)
            return;
        TimeSpan admissionInterval = write.AdmittedAt - _lastSample.AdmittedAt, completionInterval = now - _lastSample.CompletedAt;
        _lastSample = (write.AdmittedAt, now);
        // A client's write that later ones have passed has met no common queue.
        bool isInOrder = admissionInterval >= TimeSpan.Zero;
        if (isInOrder)
        {
            _recentIntervals = (
                (SampleDecay * _recentIntervals.Admissions) + admissionInterval, (SampleDecay * _recentIntervals.Completions) + completionInterval);
        }
        bool isSlower = isInOrder && completionInterval > SlowdownMin * admissionInterval;
        _slowSampleCount = Math.Clamp(_slowSampleCount + (isSlower ? 1 : -1), 0, SlowSamplesMin);
        bool isSlow = now - write.AdmittedAt >= SlowLatencyMin;
        if (isSlow && _slowSampleCount == SlowSamplesMin)
            _saturatedUntil = now + DrainingTime;
        else if (!isSlow && _slowSampleCount == 0)
            _saturatedUntil = TimeSpan.Zero;
    }
}
