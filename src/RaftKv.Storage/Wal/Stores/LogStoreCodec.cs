using System.Buffers.Binary;

namespace RaftKv.Storage.Wal;

/// <summary>Encodes the records stored in an <see cref="ILogStore"/>. See docs/format.md for the layout.</summary>
/// <remarks>Each checksum includes the record's group and index, so a misplaced record is detected as damage.</remarks>
internal static class LogStoreCodec
{
    /// <summary>The group whose hard state is the log's identity and the list of the other groups.</summary>
    public const long ManifestGroupId = long.MaxValue - 1;

    /// <summary>The group whose hard state counts the flushes, for <see cref="FlushCountFile"/>. It is not in the list.</summary>
    public const long FlushCountGroupId = long.MaxValue - 2;

    public const byte FormatVersion = 1;

    private const int ChecksumBytes = 4;
    private const int EntryHeaderBytes = ChecksumBytes + 9;
    private const int StateHeaderBytes = ChecksumBytes + 16;
    private const int ManifestHeaderBytes = ChecksumBytes + 9;

    public static int GetEncodedEntrySize(int payloadBytes) => EntryHeaderBytes + payloadBytes;

    public static void EncodeEntry(Span<byte> record, long groupId, long index, long tag, byte kind, ReadOnlySpan<byte> payload)
    {
        BinaryPrimitives.WriteInt64LittleEndian(record[ChecksumBytes..], tag);
        record[EntryHeaderBytes - 1] = kind;
        payload.CopyTo(record[EntryHeaderBytes..]);
        WriteChecksum(record, groupId, index);
    }

    /// <summary>Decodes an entry. Returns null if the record is damaged or belongs elsewhere.</summary>
    public static WalEntry? DecodeEntry(byte[]? record, long groupId, long index) => IsIntact(record, EntryHeaderBytes, groupId, index)
        ? new WalEntry(index, ReadInt64(record, ChecksumBytes), record![EntryHeaderBytes - 1], record.AsMemory(EntryHeaderBytes))
        : null;

    public static byte[] EncodeState(long groupId, LogStoreGroupState group)
    {
        byte[] record = [.. new byte[StateHeaderBytes], .. group.StateBlob.Span];
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(ChecksumBytes), group.FirstIndex);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(ChecksumBytes + 8), group.LastIndex);
        WriteChecksum(record, groupId, 0);
        return record;
    }

    /// <inheritdoc cref="DecodeEntry"/>
    public static (long First, long Last, ReadOnlyMemory<byte> State)? DecodeState(byte[]? record, long groupId) =>
        IsIntact(record, StateHeaderBytes, groupId, 0)
            ? (ReadInt64(record, ChecksumBytes), ReadInt64(record, ChecksumBytes + 8), record.AsMemory(StateHeaderBytes))
            : null;

    public static byte[] EncodeManifest(long identity, IReadOnlyList<long> groupIds)
    {
        byte[] record = new byte[ManifestHeaderBytes + (groupIds.Count * sizeof(long))];
        record[ChecksumBytes] = FormatVersion;
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(ChecksumBytes + 1), identity);
        for (int i = 0; i < groupIds.Count; i++)
            BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(ManifestHeaderBytes + (i * sizeof(long))), groupIds[i]);
        WriteChecksum(record, ManifestGroupId, 0);
        return record;
    }

    /// <inheritdoc cref="DecodeEntry"/>
    public static (byte Version, long Identity, long[] Groups)? DecodeManifest(byte[] record)
    {
        if (!IsIntact(record, ManifestHeaderBytes, ManifestGroupId, 0))
            return null;
        IEnumerable<int> slots = Enumerable.Range(0, (record.Length - ManifestHeaderBytes) / sizeof(long));
        return (record[ChecksumBytes], ReadInt64(record, ChecksumBytes + 1),
            [.. slots.Select(i => ReadInt64(record, ManifestHeaderBytes + (i * 8)))]);
    }

    public static byte[] EncodeFlushCount(long flushCount)
    {
        byte[] record = new byte[ChecksumBytes + sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(ChecksumBytes), flushCount);
        WriteChecksum(record, FlushCountGroupId, 0);
        return record;
    }

    /// <summary>Decodes the flush count. Returns 0 if the record is missing or damaged.</summary>
    public static long DecodeFlushCount(byte[]? record) =>
        IsIntact(record, ChecksumBytes + sizeof(long), FlushCountGroupId, 0) ? ReadInt64(record, ChecksumBytes) : 0;

    private static long ReadInt64(ReadOnlySpan<byte> record, int offset) => BinaryPrimitives.ReadInt64LittleEndian(record[offset..]);

    private static void WriteChecksum(Span<byte> record, long groupId, long index) =>
        BinaryPrimitives.WriteUInt32LittleEndian(record, ComputeChecksum(record, groupId, index));

    private static bool IsIntact(ReadOnlySpan<byte> record, int headerBytes, long groupId, long index) =>
        record.Length >= headerBytes && BinaryPrimitives.ReadUInt32LittleEndian(record) == ComputeChecksum(record, groupId, index);

    private static uint ComputeChecksum(ReadOnlySpan<byte> record, long groupId, long index)
    {
        Span<byte> groupAndIndexBytes = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(groupAndIndexBytes, groupId);
        BinaryPrimitives.WriteInt64LittleEndian(groupAndIndexBytes[sizeof(long)..], index);
        return Crc32C.Compute(Crc32C.Compute(groupAndIndexBytes), record[ChecksumBytes..]);
    }
}
