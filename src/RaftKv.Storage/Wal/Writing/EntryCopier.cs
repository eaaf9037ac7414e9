namespace RaftKv.Storage.Wal;

/// <summary>
/// Writes groups' entries to the end of the log again, in bounded memory. To recovery, the first copy truncates its group and the others follow it.
/// So all copies form one batch: a crash between two batches would lose acknowledged entries.
/// </summary>
internal sealed class EntryCopier(LogTailWriter tail, PendingGroupStates pending, int totalBytes)
{
    private const int ChunkBytes = 64 << 10;

    private byte[] _buffer = new byte[ChunkBytes];
    private uint _lastChecksum = tail.LastChecksum;
    private int _bytesWritten;

    /// <summary>Writes a group's entries without flushing them, and returns their new locations.</summary>
    /// <exception cref="StorageCorruptException">An entry is damaged.</exception>
    public WalGroupIndex Copy(WalGroupIndex source)
    {
        WalGroupIndex copy = new(source.Group);
        for (long first = source.First; first <= source.Last; first = copy.Last + 1)
        {
            Span<byte> records = ReadAdjacent(source, first);
            for ((long index, int offset) = (first, 0); offset < records.Length; index++)
            {
                EntryLocation location = source.Locate(index);
                Span<byte> record = records.Slice(offset, RecordHeader.SizeOf(location.Length));
                RecordHeader header = EntryReader.Verify(location, record, source.Group, index) with { Type = RecordType.Entry };
                header.Write(record);
                copy.Add(tail.Segment, index, header.Tag, tail.Position + _bytesWritten + offset, header.PayloadLength);
                offset += record.Length;
            }
            _lastChecksum = tail.FinalizeHeaders(records, [totalBytes - _bytesWritten], pending, _bytesWritten, _lastChecksum);
            tail.Write(_bytesWritten, records);
            _bytesWritten += records.Length;
        }
        return copy;
    }

    /// <summary>Makes all copies durable.</summary>
    public void Commit()
    {
        Invariant.Check(_bytesWritten == totalBytes);
        tail.Write(_bytesWritten, new byte[RecordHeader.Bytes]);
        tail.Commit(_bytesWritten, _lastChecksum);
    }

    // Reads one record, and those of the next entries that directly follow it.
    private Span<byte> ReadAdjacent(WalGroupIndex source, long first)
    {
        EntryLocation start = source.Locate(first);
        if (start.Length == EntryLocation.LostEntryLength)
            throw new StorageCorruptException(start.Segment.Name, start.Offset, $"entry {first} of group {source.Group} is lost");
        int bytes = RecordHeader.SizeOf(start.Length);
        for (long index = first + 1; index <= source.Last; index++)
        {
            EntryLocation next = source.Locate(index);
            bool isAdjacent = next.Length != EntryLocation.LostEntryLength && next.Segment == start.Segment && next.Offset == start.Offset + bytes;
            if (!isAdjacent || RecordHeader.SizeOf(next.Length) > ChunkBytes - bytes)
                break;
            bytes += RecordHeader.SizeOf(next.Length);
        }
        if (_buffer.Length < bytes)
            _buffer = GC.AllocateUninitializedArray<byte>(bytes);
        start.Segment.File.ReadExactly(start.Offset, _buffer.AsSpan(0, bytes));
        return _buffer.AsSpan(0, bytes);
    }
}
