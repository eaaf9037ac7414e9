using System.Buffers.Binary;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Reads and writes the lease and record tables for backups. The tables have no history.</summary>
internal static class LeaseAndRecordBackupCodec
{
    /// <summary>The page is small, because each record can be as large as a request.</summary>
    public const int RecordsPerPage = 8;

    private const int LeasesPerPage = 4096;
    private const int DeletionsPerPage = 64;
    private const long TtlRoundingStepMillisMin = 1000;
    private const long TtlRoundingStepMillisMax = 3_600_000;

    /// <summary>Lists a page of blobs from one read view.</summary>
    public delegate IReadOnlyList<NamedBlob> BlobLister(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> afterName, int count);

    public static BlobLister ListerFor(MvccReadTransaction view) => (prefix, afterName, count) => view.ListBlobs(prefix.Span, afterName.Span, count);

    public static BlobLister ListerFor(MvccWriteTransaction batch) =>
        (prefix, afterName, count) => batch.ListBlobs(prefix.Span, afterName.Span, count);

    /// <summary>Encodes all leases.</summary>
    /// <param name="listBlobs">Lists the blobs.</param>
    /// <param name="clusterTime">The cluster's clock. Null omits the remaining times, which builds before machine format 6 cannot read.</param>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeLeases(BlobLister listBlobs, ClusterTime? clusterTime) =>
        EncodeTable(BackupEntryKind.LeaseTableStart, ListPages(listBlobs, BlobNames.LeasePrefix, LeasesPerPage), (entryWriter, blob) =>
        {
            (long leaseId, LeaseRecord lease) = (BlobNames.ParseLeaseId(blob.Name.Span), LeaseRecord.Decode(blob.Value));
            entryWriter.WriteLease(
                leaseId, lease.TimeToLiveMillis, clusterTime is { } now ? RoundedRemainingMillis(lease, now.MillisOnClockOfLease(leaseId)) : null);
        });

    /// <summary>Encodes all leases with their deadlines, so that they stay valid while the clock advances. It needs machine format 9.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeStoredLeases(BlobLister listBlobs) =>
        EncodeTable(BackupEntryKind.LeaseTableStart, ListPages(listBlobs, BlobNames.LeasePrefix, LeasesPerPage), static (entryWriter, blob) =>
            WriteStoredLease(entryWriter, BlobNames.ParseLeaseId(blob.Name.Span), LeaseRecord.Decode(blob.Value)));

    /// <summary>Encodes the current state of some leases, which may have been removed. It needs machine format 9.</summary>
    public static ReadOnlyMemory<byte> EncodeChangedLeases(MvccReadTransaction view, IEnumerable<long> leaseIds)
    {
        BackupEntryWriter entryWriter = new();
        foreach (long leaseId in leaseIds)
        {
            if (view.GetBlob(BlobNames.ForLease(leaseId)) is { } blob)
                WriteStoredLease(entryWriter, leaseId, LeaseRecord.Decode(blob));
            else
                entryWriter.WriteRemovedLease(leaseId);
        }
        return entryWriter.WrittenMemory;
    }

    /// <summary>Whether a restore would give any lease another remaining time at one reading of the clock than at another.</summary>
    public static bool HasRemainingTimeChanged(BlobLister listBlobs, ClusterTime before, ClusterTime now) => before != now
        && ListLeases(listBlobs).Any(lease => RoundedRemainingMillis(lease.Record, before.MillisOnClockOfLease(lease.Id))
            != RoundedRemainingMillis(lease.Record, now.MillisOnClockOfLease(lease.Id)));

    /// <summary>Encodes the leases that ended after a log entry. Only a restore of a revision inside the file uses them.</summary>
    public static ReadOnlyMemory<byte> EncodeLeasesEndedAfter(BlobLister listBlobs, long logIndex)
    {
        BackupEntryWriter entryWriter = new();
        foreach (NamedBlob blob in ListPages(listBlobs, BlobNames.EndedLeaseSlotPrefix, LeasesPerPage).SelectMany(static page => page))
        {
            if (EndedLeaseRingBuffer.Decode(blob.Value) is var lease && lease.Index > logIndex)
                entryWriter.WriteLease(lease.Id, lease.TimeToLive);
        }
        return entryWriter.WrittenMemory;
    }

    /// <summary>Encodes all records that belong in a backup (<see cref="BlobNames.IsBackedUpRecord"/>).</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeRecords(BlobLister listBlobs) =>
        EncodeTable(BackupEntryKind.RecordTableStart, ListPages(listBlobs, BlobNames.ForRecord([]), RecordsPerPage), static (entryWriter, record) =>
        {
            if (BlobNames.IsBackedUpRecord(Encoding.UTF8.GetString(BlobNames.ParseRecordName(record.Name.Span))))
                entryWriter.WriteRecord(BlobNames.ParseRecordName(record.Name.Span).ToArray(), StoredRecordTable.Decode("", record.Value).Value);
        });

    public static void PutLease(
        MvccWriteTransaction batch, long leaseId, long timeToLiveMillis, long? remainingMillis = null, long? deadlineMillis = null) => batch.PutBlob(
        BlobNames.ForLease(leaseId),
        new LeaseRecord(timeToLiveMillis, RestoreChunkApplier.RestoredRecordVersion, remainingMillis ?? timeToLiveMillis, deadlineMillis)
            .Encode().Span);

    /// <summary>Gives every lease its full time to live.</summary>
    public static void RenewLeases(MvccWriteTransaction batch)
    {
        foreach ((long leaseId, LeaseRecord lease) in ListLeases(ListerFor(batch)))
            PutLease(batch, leaseId, lease.TimeToLiveMillis);
    }

    /// <summary>Gives a lease its full time to live, if it exists.</summary>
    public static void RenewLease(MvccWriteTransaction batch, long leaseId)
    {
        if (batch.GetBlob(BlobNames.ForLease(leaseId)) is { } blob)
            PutLease(batch, leaseId, LeaseRecord.Decode(blob).TimeToLiveMillis);
    }

    /// <summary>Replaces each deadline with the time that remains at a reading of the old cluster's clock.</summary>
    public static void ResolveDeadlines(MvccWriteTransaction batch, ClusterTime now)
    {
        foreach ((long leaseId, LeaseRecord lease) in ListLeases(ListerFor(batch)))
        {
            if (lease.DeadlineClusterMillis is not null)
                PutLease(batch, leaseId, lease.TimeToLiveMillis, RoundedRemainingMillis(lease, now.MillisOnClockOfLease(leaseId)));
        }
    }

    public static void PutRecord(MvccWriteTransaction batch, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value) =>
        batch.PutBlob(BlobNames.ForRecord(name), StoredRecordTable.Encode(value, RestoreChunkApplier.RestoredRecordVersion));

    /// <summary>Deletes all blobs whose names begin with the prefix.</summary>
    public static void ClearTable(MvccWriteTransaction batch, ReadOnlyMemory<byte> prefix)
    {
        while (batch.ListBlobs(prefix.Span, default, DeletionsPerPage) is [_, ..] page)
        {
            foreach (NamedBlob blob in page)
                batch.DeleteBlob(blob.Name.Span);
        }
    }

    public static long ComputeDigest(IEnumerable<ReadOnlyMemory<byte>> encodedTable)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (ReadOnlyMemory<byte> piece in encodedTable)
            hash.AppendData(piece.Span);
        return BinaryPrimitives.ReadInt64LittleEndian(hash.GetHashAndReset());
    }

    public static IEnumerable<IReadOnlyList<NamedBlob>> ListPages(BlobLister listBlobs, ReadOnlyMemory<byte> prefix, int pageSize)
    {
        for (ReadOnlyMemory<byte> afterName = default; listBlobs(prefix, afterName, pageSize) is [_, ..] page; afterName = page[^1].Name)
            yield return page;
    }

    private static IEnumerable<(long Id, LeaseRecord Record)> ListLeases(BlobLister listBlobs) =>
        ListPages(listBlobs, BlobNames.LeasePrefix, LeasesPerPage).SelectMany(static page => page)
            .Select(static blob => (BlobNames.ParseLeaseId(blob.Name.Span), LeaseRecord.Decode(blob.Value)));

    private static void WriteStoredLease(BackupEntryWriter entryWriter, long leaseId, in LeaseRecord lease) =>
        entryWriter.WriteStoredLease(leaseId, lease.TimeToLiveMillis, Math.Max(1, lease.RemainingMillis), lease.DeadlineClusterMillis);

    // Rounds the clock to steps of at most 1% of the time to live, because every change causes another change file. The steps are powers of two, so
    // that many leases change at the same moment.
    private static long RoundedRemainingMillis(in LeaseRecord lease, long nowMillis)
    {
        long roundingStepMillis = 1L << BitOperations.Log2(
            (ulong)Math.Clamp(lease.TimeToLiveMillis / 100, TtlRoundingStepMillisMin, TtlRoundingStepMillisMax));
        return Math.Max(1, lease.RemainingMillisAt(nowMillis / roundingStepMillis * roundingStepMillis));
    }

    private static IEnumerable<ReadOnlyMemory<byte>> EncodeTable(
        BackupEntryKind startMarkerKind, IEnumerable<IReadOnlyList<NamedBlob>> pages, Action<BackupEntryWriter, NamedBlob> writeEntry)
    {
        BackupEntryWriter entryWriter = new();
        entryWriter.WriteMarker(startMarkerKind);
        foreach (IReadOnlyList<NamedBlob> page in pages)
        {
            foreach (NamedBlob blob in page)
                writeEntry(entryWriter, blob);
            if (entryWriter.WrittenMemory.Length < BackupFrameCodec.PayloadBytesMax)
                continue;
            yield return entryWriter.WrittenMemory;
            entryWriter.Clear();
        }
        yield return entryWriter.WrittenMemory;
    }
}
