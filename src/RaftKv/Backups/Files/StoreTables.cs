using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Reads and writes the lease and record tables for backups. The tables have no history, so a backup contains each one in full.</summary>
internal static class StoreTables
{
    /// <summary>The page is small, because each record can be as large as a request.</summary>
    public const int PageRecords = 8;

    private const int PageLeases = 4096;
    private const int PageDeletions = 64;

    /// <summary>Lists a page of blobs from one read view.</summary>
    public delegate IReadOnlyList<NamedBlob> Lister(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> after, int count);

    public static Lister Of(MvccReadTransaction view) => (prefix, after, count) => view.ListBlobs(prefix.Span, after.Span, count);

    public static IEnumerable<ReadOnlyMemory<byte>> Leases(Lister list) =>
        Entries(BackupEntryKind.Leases, Pages(list, BlobNames.Leases, PageLeases), static (entries, lease) =>
            entries.Lease(BlobNames.LeaseOf(lease.Name.Span), LeaseRecord.Decode(lease.Value).TimeToLive));

    /// <summary>Encodes all records except <see cref="BackupState"/>, which changes with every backup.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> Records(Lister list) =>
        Entries(BackupEntryKind.Records, Pages(list, BlobNames.Record([]), PageRecords), static (entries, record) =>
        {
            if (!record.Name.Span.SequenceEqual(BackupState.Blob.Span))
                entries.Record(BlobNames.RecordOf(record.Name.Span).ToArray(), StoredRecords.Read("", record.Value).Value);
        });

    public static void PutLease(MvccWriteTransaction batch, long id, long timeToLive) =>
        batch.PutBlob(BlobNames.Lease(id), new LeaseRecord(timeToLive, BackupLoader.RecordVersion, timeToLive).Encode().Span);

    public static void PutRecord(MvccWriteTransaction batch, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value) =>
        batch.PutBlob(BlobNames.Record(name), StoredRecords.Write(value, BackupLoader.RecordVersion));

    /// <summary>Deletes all blobs whose names begin with the prefix.</summary>
    public static void Clear(MvccWriteTransaction batch, ReadOnlyMemory<byte> prefix)
    {
        while (batch.ListBlobs(prefix.Span, default, PageDeletions) is [_, ..] page)
        {
            foreach (NamedBlob blob in page)
                batch.DeleteBlob(blob.Name.Span);
        }
    }

    public static long Digest(IEnumerable<ReadOnlyMemory<byte>> table)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (ReadOnlyMemory<byte> piece in table)
            hash.AppendData(piece.Span);
        return BinaryPrimitives.ReadInt64LittleEndian(hash.GetHashAndReset());
    }

    public static IEnumerable<IReadOnlyList<NamedBlob>> Pages(Lister list, ReadOnlyMemory<byte> prefix, int count)
    {
        for (ReadOnlyMemory<byte> after = default; list(prefix, after, count) is [_, ..] page; after = page[^1].Name)
            yield return page;
    }

    private static IEnumerable<ReadOnlyMemory<byte>> Entries(
        BackupEntryKind kind, IEnumerable<IReadOnlyList<NamedBlob>> pages, Action<BackupEntryWriter, NamedBlob> write)
    {
        BackupEntryWriter entries = new();
        entries.Mark(kind);
        foreach (IReadOnlyList<NamedBlob> page in pages)
        {
            foreach (NamedBlob blob in page)
                write(entries, blob);
            if (entries.Written.Length < BackupFrames.PayloadBytesMax)
                continue;
            yield return entries.Written;
            entries.Clear();
        }
        yield return entries.Written;
    }
}
