namespace RaftKv.Commands;

/// <summary>A point in time, or a difference, on the two scales that leases use. Both are in milliseconds.</summary>
/// <param name="Running">Advances only while the cluster has a leader. Locks and ordinary leases use it.</param>
/// <param name="Total">Also advances during downtime. The leases of expiring keys use it.</param>
internal readonly record struct ClockTime(long Running, long Total)
{
    /// <summary>The limit of stored times. It is far above any real time, and sums of a few such times do not overflow.</summary>
    public const long MillisMax = 1L << 60;

    public static ClockTime operator +(ClockTime left, ClockTime right) => new(left.Running + right.Running, left.Total + right.Total);

    public static ClockTime operator -(ClockTime left, ClockTime right) => new(left.Running - right.Running, left.Total - right.Total);

    public static ClockTime Read(ref FieldReader reader) => new(reader.Varint(MillisMax), reader.Varint(MillisMax));

    /// <summary>The time on the scale that a lease uses.</summary>
    public long ForLease(long lease) => ExpiryLeaseIds.Contains(lease) ? Total : Running;

    public void Write(FieldWriter writer)
    {
        writer.Varint(Running);
        writer.Varint(Total);
    }
}
