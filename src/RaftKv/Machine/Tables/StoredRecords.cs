using System.Buffers.Binary;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The records as one batch of commands finds and leaves them: blobs that begin with their version, 8 bytes little endian.</summary>
internal sealed class StoredRecords(MvccWriteTransaction transaction)
{
    private const int VersionBytes = 8;

    public static StoreRecord Read(string name, ReadOnlyMemory<byte> blob) => new()
    {
        Name = name,
        Version = BinaryPrimitives.ReadInt64LittleEndian(blob.Span),
        Value = blob[VersionBytes..],
    };

    /// <summary>Changes records; false, and nothing is changed, when one has another version than it must.</summary>
    /// <param name="changes">What is to become of them.</param>
    /// <param name="version">The version that they have then: the place of the entry in the log.</param>
    public bool TryChange(IReadOnlyList<RecordChange> changes, long version)
    {
        List<byte[]> names = [.. changes.Select(change => BlobNames.Record(KeyRange.Bytes(change.Name)))];
        for (int i = 0; i < names.Count; i++)
        {
            if (changes[i].Version is { } expected && expected != VersionOf(names[i]))
                return false;
        }
        for (int i = 0; i < names.Count; i++)
        {
            if (changes[i].IsDeletion)
                transaction.DeleteBlob(names[i]);
            else
                transaction.PutBlob(names[i], Write(changes[i].Value.Span, version));
        }
        return true;
    }

    private long VersionOf(byte[] name) => transaction.GetBlob(name) is { } blob ? BinaryPrimitives.ReadInt64LittleEndian(blob) : 0;

    /// <summary>A record as it is stored.</summary>
    public static byte[] Write(ReadOnlySpan<byte> value, long version)
    {
        byte[] blob = new byte[VersionBytes + value.Length];
        BinaryPrimitives.WriteInt64LittleEndian(blob, version);
        value.CopyTo(blob.AsSpan(VersionBytes));
        return blob;
    }
}
