namespace RaftKv.Node.Limits;

/// <summary>Tells a stalled cluster from one that has lost the writes in flight, like TCP's tail loss probe. Not thread-safe.</summary>
/// <remarks>
/// etcd drops the writes that it has forwarded to a dead leader, and a frozen endpoint answers none. Such writes would fill a client's window until
/// they time out. A stalled cluster answers the older writes first, so a quick response to a new one shows that they are not ahead of it.
/// </remarks>
internal sealed class LostWriteDetector
{
    // Probes add at most this load to a cluster that is only slow.
    private const double ProbeBytesPerSecond = 100_000;
    private const int SilenceInLatenciesMin = 3;

    // Each probe may end with an unknown outcome, so they get rarer as the silence lasts.
    private const int SilenceToIntervalRatio = 5;

    private static readonly TimeSpan SilenceMin = TimeSpan.FromMilliseconds(200);

    private TimeSpan _silentSince;
    private TimeSpan _lastAdmittedAt;

    public void OnAdmitted(in AdmissionSample write)
    {
        _lastAdmittedAt = write.AdmittedAt;
        if (write.InFlightBytes == write.Bytes)
            _silentSince = write.AdmittedAt;
    }

    /// <summary>Whether one write may exceed the window.</summary>
    public bool IsProbeDue(long writeBytes, TimeSpan usualLatency, TimeSpan now)
    {
        TimeSpan silence = now - _silentSince;
        TimeSpan interval = now - _lastAdmittedAt;
        TimeSpan intervalMin = SuspiciousSilence(writeBytes, usualLatency);
        return silence >= intervalMin && interval >= intervalMin && interval >= silence / SilenceToIntervalRatio;
    }

    /// <summary>Records a response. Returns whether the other writes in flight, which have the given average size, are probably lost.</summary>
    public bool OnResponse(in AdmissionSample write, long averageBytes, TimeSpan now)
    {
        TimeSpan silenceBeforeWrite = write.AdmittedAt - _silentSince;
        _silentSince = now;
        // Half is enough, because a probe may be slower or smaller than the writes before it.
        return silenceBeforeWrite >= SuspiciousSilence(averageBytes, now - write.AdmittedAt) / 2;
    }

    private static TimeSpan SuspiciousSilence(long writeBytes, TimeSpan latency) =>
        SilenceMin + (SilenceInLatenciesMin * latency) + TimeSpan.FromSeconds(writeBytes / ProbeBytesPerSecond);
}
