using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>
/// Lets every member keep the cluster's clock running between two log entries, so that a new leader loses no time. The estimate is the last
/// replicated reading plus the time measured here since, so it is never ahead. Not thread-safe: the lease manager's lock guards it.
/// </summary>
internal sealed class ClusterClockEstimator
{
    private long _readingLogIndex = -1;

    /// <summary>The cluster's clock minus this process's <see cref="LocalLeaseClock"/>.</summary>
    public ClusterTime OffsetFromLocalClock { get; private set; }

    /// <summary>Records a time that the cluster's clock has reached.</summary>
    /// <param name="readingLogIndex">The log entry of the reading that the time was counted from.</param>
    /// <param name="clusterTime">The time.</param>
    /// <param name="localTime">The local time.</param>
    public void ObserveClusterTime(long readingLogIndex, ClusterTime clusterTime, ClusterTime localTime)
    {
        ClusterTime offset = clusterTime - localTime;
        // A newer reading replaces the estimate even if it is behind, because the leader has based deadlines on that reading.
        if (readingLogIndex > _readingLogIndex)
            (_readingLogIndex, OffsetFromLocalClock) = (readingLogIndex, offset);
        else if (readingLogIndex == _readingLogIndex)
            OffsetFromLocalClock = new ClusterTime(
                Math.Max(OffsetFromLocalClock.UptimeMillis, offset.UptimeMillis),
                Math.Max(OffsetFromLocalClock.MillisIncludingDowntime, offset.MillisIncludingDowntime));
    }
}
