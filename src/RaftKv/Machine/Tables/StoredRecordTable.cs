using System.Buffers.Binary;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The records as one batch reads and changes them. Each is a blob that begins with its 8-byte little-endian version.</summary>
internal sealed class StoredRecordTable(MvccWriteTransaction transaction)
{
    private const int VersionBytes = 8;

    public static StoreRecord Decode(string name, ReadOnlyMemory<byte> blob) => new()
    {
        Name = name,
        Version = BinaryPrimitives.ReadInt64LittleEndian(blob.Span),
        Value = blob[VersionBytes..],
    };

    public static RestoreRecord ReadRestoreRecord(MvccReadTransaction view) =>
        view.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(RestoreRecord.Name))) is { } blob
            ? RestoreRecord.Decode(blob.AsMemory(VersionBytes))
            : default;

    /// <summary>Changes records atomically. Returns false, and changes nothing, if any record does not have its expected version.</summary>
    /// <param name="changes">The changes.</param>
    /// <param name="version">The records' new version, which is the index of the log entry.</param>
    public bool TryApplyChanges(IReadOnlyList<RecordChange> changes, long version)
    {
        List<byte[]> blobNames = [.. changes.Select(change => BlobNames.ForRecord(KeyRange.ToUtf8(change.Name)))];
        for (int i = 0; i < blobNames.Count; i++)
        {
            if (changes[i].Version is { } expectedVersion && expectedVersion != VersionOf(blobNames[i]))
                return false;
        }
        for (int i = 0; i < blobNames.Count; i++)
        {
            if (changes[i].IsDeletion)
                transaction.DeleteBlob(blobNames[i]);
            else
                transaction.PutBlob(blobNames[i], Encode(changes[i].Value.Span, version));
        }
        return true;
    }

    private long VersionOf(byte[] blobName) => transaction.GetBlob(blobName) is { } blob ? BinaryPrimitives.ReadInt64LittleEndian(blob) : 0;

    /// <summary>Encodes a record as a blob.</summary>
    public static byte[] Encode(ReadOnlySpan<byte> value, long version)
    {
        byte[] blob = new byte[VersionBytes + value.Length];
        BinaryPrimitives.WriteInt64LittleEndian(blob, version);
        value.CopyTo(blob.AsSpan(VersionBytes));
        return blob;
    }
}
