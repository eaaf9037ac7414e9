using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// The times to live of the leases that ended most recently, in a ring of blobs. A lease can begin and end between two backups. Restoring a revision
/// in between needs its time to live, and the <see cref="MetadataChangeJournal"/> does not survive a restart. See EndedLeaseTests.
/// </summary>
internal static class EndedLeaseRingBuffer
{
    /// <summary>The size of the ring. It is part of the machine format.</summary>
    public const int CountMax = 16_384;

    private static readonly byte[] BackupRecordBlobName = BlobNames.ForRecord(KeyRange.ToUtf8(BlobNames.BackupRecordName));

    /// <summary>Adds a lease that a log entry has ended, unless the cluster has never saved backups.</summary>
    public static void Add(MvccWriteTransaction batch, long leaseId, long timeToLiveMillis, long logIndex)
    {
        if (batch.GetBlob(BackupRecordBlobName) is null)
            return;
        long slot = batch.GetBlob(BlobNames.NextEndedLeaseSlot.Span) is { } nextSlotBlob ? new FieldReader(nextSlotBlob).ReadVarint(CountMax) : 0;
        batch.PutBlob(BlobNames.NextEndedLeaseSlot.Span, FieldWriter.MeasureAndWrite(writer => writer.WriteVarint((slot + 1) % CountMax)).Span);
        batch.PutBlob(BlobNames.ForEndedLeaseSlot(slot), FieldWriter.MeasureAndWrite(writer =>
        {
            writer.WriteInt64(leaseId);
            writer.WriteVarint(timeToLiveMillis);
            writer.WriteVarint(logIndex);
        }).Span);
    }

    public static (long Id, long TimeToLive, long Index) Decode(ReadOnlyMemory<byte> blob)
    {
        FieldReader reader = new(blob);
        (long, long, long) lease = (reader.ReadInt64(), reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue));
        Invariant.Check(reader.IsFullyRead);
        return lease;
    }
}
