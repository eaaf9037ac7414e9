namespace RaftKv.Storage.Wal;

/// <summary>
/// Writes groups' entries to the end of the log again, in bounded memory. To recovery, the first copy truncates its group and the others follow it.
/// So all copies form one batch: a crash between two batches would lose acknowledged entries.
/// </summary>
internal sealed class WalEntryRelocator(LogTailWriter tail, PendingGroupStates pendingGroups, int totalBytes)
{
    private const int ChunkBytes = 64 << 10;

    private byte[] _buffer = new byte[ChunkBytes];
    private uint _lastChecksum = tail.LastHeaderChecksum;
    private int _bytesWritten;

    /// <summary>Writes a group's entries without flushing them, and returns their new locations.</summary>
    /// <exception cref="StorageCorruptException">An entry is damaged.</exception>
    public WalGroupIndex CopyEntriesToTail(WalGroupIndex source)
    {
        WalGroupIndex copy = new(source.GroupId);
        for (long firstIndex = source.FirstIndex; firstIndex <= source.LastIndex; firstIndex = copy.LastIndex + 1)
        {
            Span<byte> records = ReadAdjacentRecords(source, firstIndex);
            for ((long index, int offset) = (firstIndex, 0); offset < records.Length; index++)
            {
                EntryLocation location = source.Locate(index);
                Span<byte> record = records.Slice(offset, WalRecordHeader.RecordBytesForPayload(location.PayloadLength));
                WalRecordHeader header = WalEntryReader.VerifyEntryRecord(location, record, source.GroupId, index) with
                {
                    Type = WalRecordType.Entry,
                };
                header.WriteWithoutChecksum(record);
                copy.AddEntry(tail.Segment, index, header.Tag, tail.NextRecordOffset + _bytesWritten + offset, header.PayloadLength);
                offset += record.Length;
            }
            _lastChecksum = tail.FinalizeHeaders(records, [totalBytes - _bytesWritten], pendingGroups, _bytesWritten, _lastChecksum);
            tail.WriteWithoutFlush(_bytesWritten, records);
            _bytesWritten += records.Length;
        }
        return copy;
    }

    /// <summary>Makes all copies durable.</summary>
    public void FlushCopies()
    {
        Invariant.Check(_bytesWritten == totalBytes);
        tail.WriteWithoutFlush(_bytesWritten, new byte[WalRecordHeader.SizeBytes]);
        tail.Commit(_bytesWritten, _lastChecksum);
    }

    // Reads one record, and those of the next entries that directly follow it.
    private Span<byte> ReadAdjacentRecords(WalGroupIndex source, long firstIndex)
    {
        EntryLocation firstLocation = source.Locate(firstIndex);
        if (firstLocation.PayloadLength == EntryLocation.LostEntryLength)
            throw new StorageCorruptException(
                firstLocation.Segment.Name, firstLocation.Offset, $"entry {firstIndex} of group {source.GroupId} is lost");
        int bytes = WalRecordHeader.RecordBytesForPayload(firstLocation.PayloadLength);
        for (long index = firstIndex + 1; index <= source.LastIndex; index++)
        {
            EntryLocation next = source.Locate(index);
            bool isAdjacent = next.PayloadLength != EntryLocation.LostEntryLength && next.Segment == firstLocation.Segment
                && next.Offset == firstLocation.Offset + bytes;
            if (!isAdjacent || WalRecordHeader.RecordBytesForPayload(next.PayloadLength) > ChunkBytes - bytes)
                break;
            bytes += WalRecordHeader.RecordBytesForPayload(next.PayloadLength);
        }
        if (_buffer.Length < bytes)
            _buffer = GC.AllocateUninitializedArray<byte>(bytes);
        firstLocation.Segment.File.ReadExactly(firstLocation.Offset, _buffer.AsSpan(0, bytes));
        return _buffer.AsSpan(0, bytes);
    }
}
