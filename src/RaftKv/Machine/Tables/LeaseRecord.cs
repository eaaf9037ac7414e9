using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The stored state of a lease. Times are in milliseconds.</summary>
/// <param name="TimeToLiveMillis">How long the lease lasts without a renewal.</param>
/// <param name="GrantLogIndex">The log entry that granted the lease. It distinguishes leases that have had the same ID.</param>
/// <param name="RemainingMillis">
/// The time that a new leader gives a lease without a deadline. It is the full time to live if the leader renews the lease without log entries,
/// because a renewal may just have happened.
/// </param>
/// <param name="DeadlineClusterMillis">
/// From format 6 on: a time on the cluster's clock that no acknowledged renewal exceeds. Null if the lease is renewed without log entries.
/// </param>
internal readonly record struct LeaseRecord(long TimeToLiveMillis, long GrantLogIndex, long RemainingMillis, long? DeadlineClusterMillis = null)
{
    private const int LeasesPerPage = 4096;

    /// <summary>The remaining time at a time on the cluster's clock. It is negative for an overdue lease.</summary>
    public long RemainingMillisAt(long clusterTimeMillis) =>
        DeadlineClusterMillis is { } deadline ? Math.Min(TimeToLiveMillis, deadline - clusterTimeMillis) : RemainingMillis;

    public ReadOnlyMemory<byte> Encode()
    {
        LeaseRecord record = this;
        return FieldWriter.MeasureAndWrite(writer =>
        {
            writer.WriteVarint(record.TimeToLiveMillis);
            writer.WriteVarint(record.GrantLogIndex);
            writer.WriteVarint(record.RemainingMillis);
            if (record.DeadlineClusterMillis is { } deadline)
                writer.WriteVarint(deadline);
        });
    }

    /// <summary>All leases of a store.</summary>
    public static List<LeaseChange> ReadAll(MvccReadTransaction snapshot)
    {
        List<LeaseChange> leases = [];
        ReadOnlyMemory<byte> afterName = default;
        while (true)
        {
            IReadOnlyList<NamedBlob> page = snapshot.ListBlobs(BlobNames.LeasePrefix.Span, afterName.Span, LeasesPerPage);
            foreach (NamedBlob blob in page)
                leases.Add(new LeaseChange(BlobNames.ParseLeaseId(blob.Name.Span), LeaseRecord.Decode(blob.Value)));
            if (page.Count < LeasesPerPage)
                return leases;
            afterName = page[^1].Name;
        }
    }

    public static LeaseRecord Decode(ReadOnlyMemory<byte> bytes)
    {
        FieldReader reader = new(bytes);
        LeaseRecord record = new(reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue));
        if (reader.RemainingBytes > 0)
            record = record with { DeadlineClusterMillis = reader.ReadVarint(long.MaxValue) };
        Invariant.Check(reader.IsFullyRead);
        return record;
    }
}
