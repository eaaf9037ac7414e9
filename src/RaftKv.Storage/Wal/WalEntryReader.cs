using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Reads entries from their segments and verifies their checksums. Nearby entries are combined into one read.</summary>
internal sealed class WalEntryReader(long groupId, IBlockCodec codec, long maxBytes, List<WalEntry> destination)
{
    // The maximum size of a combined read. Larger arrays go to the large object heap, which only a full GC frees.
    private const int CombinedReadBytesMax = 80 << 10;
    private const int CombinedReadGapBytesMax = 4 << 10;

    private long _bytesRead;
    private int _entriesRead;

    /// <summary>Reads the entries at the given locations, up to the byte limit.</summary>
    /// <param name="firstIndex">The first entry's index. The other entries are consecutive.</param>
    /// <param name="locations">The entries' locations, in pinned segments.</param>
    /// <returns>How many were read.</returns>
    public int Read(long firstIndex, ReadOnlySpan<EntryLocation> locations)
    {
        while (!locations.IsEmpty)
        {
            if (locations[0].PayloadLength == EntryLocation.LostEntryLength)
                throw CorruptionError(locations[0], $"entry {firstIndex} of group {groupId} was lost in a damaged region before this offset");
            int entriesInBatch = CountEntriesForOneRead(locations);
            if (!TryReadBatch(firstIndex, locations[..entriesInBatch], out bool shouldContinue))
            {
                // The unreadable sector may be between two entries, so retry with a single entry.
                entriesInBatch = 1;
                if (!TryReadBatch(firstIndex, locations[..entriesInBatch], out shouldContinue))
                    throw CorruptionError(locations[0], $"the device cannot read entry {firstIndex} of group {groupId}");
            }
            if (!shouldContinue)
                break;
            firstIndex += entriesInBatch;
            locations = locations[entriesInBatch..];
        }

        return _entriesRead;
    }

    /// <summary>Returns the header of a record, which must be the given entry and intact.</summary>
    public static WalRecordHeader VerifyEntryRecord(EntryLocation location, ReadOnlySpan<byte> record, long groupId, long index)
    {
        bool isIntact = WalRecordHeader.TryDecode(record, location.Segment.Header.ChecksumSeed, location.Offset, out WalRecordHeader header)
            && header.Type is WalRecordType.Entry or WalRecordType.Repair
            && header.GroupId == groupId && header.Index == index && header.PayloadLength == location.PayloadLength
            && Crc32C.Compute(record[WalRecordHeader.SizeBytes..]) == header.PayloadChecksum;
        return isIntact ? header : throw CorruptionError(location, $"entry {index} of group {groupId} is damaged");
    }

    private static int CountEntriesForOneRead(ReadOnlySpan<EntryLocation> locations)
    {
        EntryLocation firstLocation = locations[0];
        long endOffset = firstLocation.Offset + WalRecordHeader.RecordBytesForPayload(firstLocation.PayloadLength);
        int count = 1;
        while (count < locations.Length)
        {
            EntryLocation next = locations[count];
            long nextEnd = next.Offset + WalRecordHeader.RecordBytesForPayload(next.PayloadLength);
            bool isPresentInSameSegment = next.PayloadLength != EntryLocation.LostEntryLength && next.Segment == firstLocation.Segment;
            bool isWithinGapLimit = next.Offset >= endOffset && next.Offset - endOffset <= CombinedReadGapBytesMax;
            if (!isPresentInSameSegment || !isWithinGapLimit || nextEnd - firstLocation.Offset > CombinedReadBytesMax)
                break;
            endOffset = nextEnd;
            count++;
        }

        return count;
    }

    // Returns false on a read error.
    private bool TryReadBatch(long firstIndex, ReadOnlySpan<EntryLocation> locations, out bool shouldContinue)
    {
        try
        {
            shouldContinue = ReadBatch(firstIndex, locations);
            return true;
        }
        catch (StorageIoException)
        {
            shouldContinue = false;
            return false;
        }
    }

    private bool ReadBatch(long firstIndex, ReadOnlySpan<EntryLocation> locations)
    {
        WalSegment segment = locations[0].Segment;
        long startOffset = locations[0].Offset;
        EntryLocation last = locations[^1];
        byte[] buffer = GC.AllocateUninitializedArray<byte>(
            (int)(last.Offset + WalRecordHeader.RecordBytesForPayload(last.PayloadLength) - startOffset));
        segment.File.ReadExactly(startOffset, buffer);
        for (int i = 0; i < locations.Length; i++)
        {
            EntryLocation location = locations[i];
            int bufferOffset = (int)(location.Offset - startOffset);
            ReadOnlyMemory<byte> record = buffer.AsMemory(bufferOffset, WalRecordHeader.RecordBytesForPayload(location.PayloadLength));
            WalEntry entry = Decode(location, record, firstIndex + i);
            _bytesRead += entry.Payload.Length;
            if (_bytesRead > maxBytes && _entriesRead > 0)
                return false;
            destination.Add(entry);
            _entriesRead++;
        }

        return true;
    }

    private WalEntry Decode(EntryLocation location, ReadOnlyMemory<byte> record, long index)
    {
        WalRecordHeader header = VerifyEntryRecord(location, record.Span, groupId, index);
        ReadOnlyMemory<byte> payload = record.Slice(WalRecordHeader.SizeBytes, header.PayloadLength);
        if ((header.Flags & WalRecordFlags.Compressed) != 0)
            payload = Decompress(location, payload.Span, header);
        return new WalEntry(index, header.Tag, header.Kind, payload);
    }

    private byte[] Decompress(EntryLocation location, ReadOnlySpan<byte> compressedPayload, WalRecordHeader header)
    {
        byte[] uncompressedPayload = GC.AllocateUninitializedArray<byte>(header.UncompressedLength);
        return codec.TryDecompress(compressedPayload, uncompressedPayload)
            ? uncompressedPayload
            : throw CorruptionError(location, $"entry {header.Index} of group {groupId} is intact but does not decompress");
    }

    private static StorageCorruptException CorruptionError(EntryLocation location, string reason) =>
        new(location.Segment.Name, location.Offset, reason);
}
