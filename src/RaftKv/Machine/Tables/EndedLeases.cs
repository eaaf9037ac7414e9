using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// The times to live of the leases that ended most recently, in a ring of blobs. A lease can begin and end between two backups. Restoring a revision
/// in between needs its time to live, and the <see cref="TableJournal"/> does not survive a restart. See EndedLeaseTests.
/// </summary>
internal static class EndedLeases
{
    /// <summary>The size of the ring. It is part of the machine format.</summary>
    public const int CountMax = 16_384;

    private static readonly byte[] BackupBlob = BlobNames.Record(KeyRange.Bytes(BlobNames.BackupRecord));

    /// <summary>Adds a lease that a log entry has ended, unless the cluster has never saved backups.</summary>
    public static void Add(MvccWriteTransaction batch, long id, long timeToLive, long index)
    {
        if (batch.GetBlob(BackupBlob) is null)
            return;
        long slot = batch.GetBlob(BlobNames.NextEndedLease.Span) is { } next ? new FieldReader(next).Varint(CountMax) : 0;
        batch.PutBlob(BlobNames.NextEndedLease.Span, FieldWriter.Write(writer => writer.Varint((slot + 1) % CountMax)).Span);
        batch.PutBlob(BlobNames.EndedLease(slot), FieldWriter.Write(writer =>
        {
            writer.Fixed(id);
            writer.Varint(timeToLive);
            writer.Varint(index);
        }).Span);
    }

    public static (long Id, long TimeToLive, long Index) Decode(ReadOnlyMemory<byte> blob)
    {
        FieldReader reader = new(blob);
        (long, long, long) lease = (reader.Fixed(), reader.Varint(long.MaxValue), reader.Varint(long.MaxValue));
        Invariant.Check(reader.Complete);
        return lease;
    }
}
