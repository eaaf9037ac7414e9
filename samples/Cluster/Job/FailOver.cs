namespace RaftKv.Samples.Cluster.Job;

/// <summary>Measures the failover: the time from the kill until the first acknowledgement of a put that began after the process had exited.</summary>
internal sealed class FailOver(TimeProvider time)
{
    private long _killedAt;
    private long _goneAt;
    private long _acknowledgedAt;

    /// <summary>The time from the kill to the first acknowledged put after it; null until there is one.</summary>
    public TimeSpan? Duration => Volatile.Read(ref _acknowledgedAt) is not 0 and long end ? time.GetElapsedTime(_killedAt, end) : null;

    /// <summary>Call this just before the kill.</summary>
    public void Killing() => _killedAt = time.GetTimestamp();

    /// <summary>Call this when the process has exited. Only the surviving members can acknowledge puts that begin later.</summary>
    public void Gone() => Volatile.Write(ref _goneAt, time.GetTimestamp());

    /// <summary>Records the acknowledgement of a put that began at the given timestamp.</summary>
    public void Acknowledged(long begunAt)
    {
        long gone = Volatile.Read(ref _goneAt);
        if (gone != 0 && begunAt >= gone && Volatile.Read(ref _acknowledgedAt) == 0)
            Interlocked.CompareExchange(ref _acknowledgedAt, time.GetTimestamp(), 0);
    }
}
