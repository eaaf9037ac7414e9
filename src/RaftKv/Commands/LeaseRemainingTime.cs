namespace RaftKv.Commands;

/// <summary>A lease's remaining time, as a leader measured it.</summary>
/// <param name="LeaseId">The lease.</param>
/// <param name="GrantIndex">The log entry that granted the lease. It distinguishes leases that have had the same ID.</param>
/// <param name="RemainingMillis">Milliseconds; 0 if the lease has expired; <see cref="NoDeadline"/>; or <see cref="UnusedLeaseMarker"/>.</param>
internal readonly record struct LeaseRemainingTime(long LeaseId, long GrantIndex, long RemainingMillis)
{
    /// <summary>The maximum size of a reading in a command.</summary>
    public const int EncodedBytesMax = 26;

    /// <summary>
    /// Marks a lease that has no logged deadline. The leader may renew it without a log entry, so the next leader must give it its full time to live.
    /// </summary>
    public const long NoDeadline = ClusterTime.MillisMax;

    /// <summary>
    /// Marks a lease that seems unused (format 6 and later). The lease is removed if it has no keys when the reading is applied. Otherwise it is
    /// unchanged.
    /// </summary>
    public const long UnusedLeaseMarker = NoDeadline + 1;
}
