namespace RaftKv.Commands;

/// <summary>A point in time, or a difference, on the two scales that leases use. Both are in milliseconds.</summary>
/// <param name="UptimeMillis">Advances only while the cluster has a leader. Locks and ordinary leases use it.</param>
/// <param name="MillisIncludingDowntime">Also advances during downtime. The leases of expiring keys use it.</param>
internal readonly record struct ClusterTime(long UptimeMillis, long MillisIncludingDowntime)
{
    /// <summary>The limit of stored times. It is far above any real time, and sums of a few such times do not overflow.</summary>
    public const long MillisMax = 1L << 60;

    public static ClusterTime operator +(ClusterTime left, ClusterTime right) =>
        new(left.UptimeMillis + right.UptimeMillis, left.MillisIncludingDowntime + right.MillisIncludingDowntime);

    public static ClusterTime operator -(ClusterTime left, ClusterTime right) =>
        new(left.UptimeMillis - right.UptimeMillis, left.MillisIncludingDowntime - right.MillisIncludingDowntime);

    public static ClusterTime Read(ref FieldReader reader) => new(reader.ReadVarint(MillisMax), reader.ReadVarint(MillisMax));

    /// <summary>The time on the scale that a lease uses.</summary>
    public long MillisOnClockOfLease(long leaseId) => TtlLeaseIdRange.Contains(leaseId) ? MillisIncludingDowntime : UptimeMillis;

    public void Write(FieldWriter writer)
    {
        writer.WriteVarint(UptimeMillis);
        writer.WriteVarint(MillisIncludingDowntime);
    }
}
