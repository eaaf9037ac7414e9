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
    public const int SuffixBytes = 12;

    private const int GroupBytes = 8;
    private const byte ContinuationMarker = 9;

    public static int Length(int keyLength) => EncodedUserKeyLength(keyLength) + SuffixBytes;

    public static int EncodedUserKeyLength(int keyLength) => Math.Max(1, (keyLength + GroupBytes - 1) / GroupBytes) * (GroupBytes + 1);

    public static int Write(Span<byte> destination, ReadOnlySpan<byte> key, long revision, int subRevision)
    {
        int offset = WriteUserKey(destination, key);
        WriteSuffix(destination[offset..], revision, subRevision);
        return offset + SuffixBytes;
    }

    public static int WriteUserKey(Span<byte> destination, ReadOnlySpan<byte> key)
    {
        int offset = 0;
        while (key.Length > GroupBytes)
        {
            key[..GroupBytes].CopyTo(destination[offset..]);
            destination[offset + GroupBytes] = ContinuationMarker;
            key = key[GroupBytes..];
            offset += GroupBytes + 1;
        }
        destination.Slice(offset, GroupBytes).Clear();
        key.CopyTo(destination[offset..]);
        destination[offset + GroupBytes] = (byte)key.Length;
        return offset + GroupBytes + 1;
    }

    public static void WriteSuffix(Span<byte> destination, long revision, int subRevision)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, revision);
        BinaryPrimitives.WriteInt32BigEndian(destination[8..], subRevision);
    }

    public static (long Revision, int SubRevision) ReadSuffix(ReadOnlySpan<byte> suffix)
        => (BinaryPrimitives.ReadInt64BigEndian(suffix), BinaryPrimitives.ReadInt32BigEndian(suffix[8..]));

    /// <summary>Whether bytes from an untrusted source are a key of the history tree.</summary>
    public static bool IsValid(ReadOnlySpan<byte> historyKey)
    {
        int offset = GroupBytes;
        while (offset < historyKey.Length && historyKey[offset] == ContinuationMarker)
            offset += GroupBytes + 1;
        return offset + 1 + SuffixBytes == historyKey.Length && historyKey[offset] <= GroupBytes;
    }

    /// <summary>Decodes the user key, and returns its length.</summary>
    public static int ReadKey(ReadOnlySpan<byte> historyKey, Span<byte> destination)
    {
        int length = 0;
        for (int offset = 0; ; offset += GroupBytes + 1)
        {
            byte groupMarker = historyKey[offset + GroupBytes];
            int count = Math.Min((int)groupMarker, GroupBytes);
            historyKey.Slice(offset, count).CopyTo(destination[length..]);
            length += count;
            if (groupMarker != ContinuationMarker)
                return length;
        }
    }
}
