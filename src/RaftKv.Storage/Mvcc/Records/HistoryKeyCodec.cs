using System.Buffers.Binary;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Encodes keys of the history tree. The user key is split into groups of eight bytes, each followed by its number of used bytes (9 means that more
/// groups follow). The revision and order follow in big endian. The result sorts by key and then by revision, and its length depends only on the
/// key's length.
/// </summary>
internal static class HistoryKeyCodec
{
    /// <summary>Bytes of revision and order; also the whole key of the revisions tree.</summary>
    public const int RevisionSuffixBytes = 12;

    private const int UserKeyChunkBytes = 8;
    private const byte ContinuationMarker = 9;

    public static int EncodedLength(int keyLength) => EncodedUserKeyLength(keyLength) + RevisionSuffixBytes;

    public static int EncodedUserKeyLength(int keyLength) =>
        Math.Max(1, (keyLength + UserKeyChunkBytes - 1) / UserKeyChunkBytes) * (UserKeyChunkBytes + 1);

    public static int Write(Span<byte> destination, ReadOnlySpan<byte> key, long revision, int subRevision)
    {
        int offset = WriteUserKey(destination, key);
        WriteRevisionSuffix(destination[offset..], revision, subRevision);
        return offset + RevisionSuffixBytes;
    }

    public static int WriteUserKey(Span<byte> destination, ReadOnlySpan<byte> key)
    {
        int offset = 0;
        while (key.Length > UserKeyChunkBytes)
        {
            key[..UserKeyChunkBytes].CopyTo(destination[offset..]);
            destination[offset + UserKeyChunkBytes] = ContinuationMarker;
            key = key[UserKeyChunkBytes..];
            offset += UserKeyChunkBytes + 1;
        }
        destination.Slice(offset, UserKeyChunkBytes).Clear();
        key.CopyTo(destination[offset..]);
        destination[offset + UserKeyChunkBytes] = (byte)key.Length;
        return offset + UserKeyChunkBytes + 1;
    }

    public static void WriteRevisionSuffix(Span<byte> destination, long revision, int subRevision)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, revision);
        BinaryPrimitives.WriteInt32BigEndian(destination[8..], subRevision);
    }

    public static (long Revision, int SubRevision) ReadRevisionSuffix(ReadOnlySpan<byte> suffix)
        => (BinaryPrimitives.ReadInt64BigEndian(suffix), BinaryPrimitives.ReadInt32BigEndian(suffix[8..]));

    /// <summary>Returns the revision from the end of a history key.</summary>
    public static long RevisionOf(ReadOnlySpan<byte> historyKey) => BinaryPrimitives.ReadInt64BigEndian(historyKey[^RevisionSuffixBytes..]);

    /// <summary>Whether bytes from an untrusted source are a key of the history tree.</summary>
    public static bool IsValid(ReadOnlySpan<byte> historyKey)
    {
        int offset = UserKeyChunkBytes;
        while (offset < historyKey.Length && historyKey[offset] == ContinuationMarker)
            offset += UserKeyChunkBytes + 1;
        return offset + 1 + RevisionSuffixBytes == historyKey.Length && historyKey[offset] <= UserKeyChunkBytes;
    }

    /// <summary>Decodes the user key, and returns its length.</summary>
    public static int ReadUserKey(ReadOnlySpan<byte> historyKey, Span<byte> destination)
    {
        int length = 0;
        for (int offset = 0; ; offset += UserKeyChunkBytes + 1)
        {
            byte groupMarker = historyKey[offset + UserKeyChunkBytes];
            int count = Math.Min((int)groupMarker, UserKeyChunkBytes);
            historyKey.Slice(offset, count).CopyTo(destination[length..]);
            length += count;
            if (groupMarker != ContinuationMarker)
                return length;
        }
    }
}
