namespace RaftKv.Client.Connections;

/// <summary>Decides when a connection has made no progress for so long that it should be replaced. Thread-safe.</summary>
/// <remarks>
/// Behind a load balancer, a connection stays with its member even after the balancer has stopped offering that member. Replacing a connection at its
/// first failure would make all clients connect again during every election.
/// </remarks>
internal sealed class ConnectionStallDetector(TimeSpan stallTimeout, TimeProvider time)
{
    private readonly Lock _lock = new();
    private long _lastProgressAt = long.MinValue;
    private long? _failingSince;

    /// <summary>Records that a call that began at the timestamp has reached a member with a leader.</summary>
    public void RecordProgress(long startedAt) => Volatile.Write(ref _lastProgressAt, startedAt);

    /// <summary>Records that an attempt that began at the timestamp has failed. Returns true if the caller must replace the connection.</summary>
    public bool RecordFailure(long startedAt)
    {
        lock (_lock)
        {
            long lastProgressAt = Volatile.Read(ref _lastProgressAt);
            if (startedAt < lastProgressAt)
                return false;
            long failingSince = _failingSince >= lastProgressAt ? Math.Min(_failingSince.Value, startedAt) : startedAt;
            bool isStalled = time.GetElapsedTime(failingSince) >= stallTimeout;
            _failingSince = isStalled ? null : failingSince;
            // Attempts that are still on the old connection say nothing about the new one.
            if (isStalled)
                RecordProgress(time.GetTimestamp());
            return isStalled;
        }
    }
}
