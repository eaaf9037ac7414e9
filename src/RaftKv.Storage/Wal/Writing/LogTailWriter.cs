namespace RaftKv.Storage.Wal;

/// <summary>
/// The end of the log: writes encoded records where the last write ended and flushes them. Used by one writer at a time.
/// </summary>
internal sealed class LogTailWriter
{
    // The largest write that triggers WriteZerosAhead. Larger writes amortize the cost of new blocks on their own.
    private const int ZeroAheadTriggerBytesMax = 16 << 10;

    private static readonly byte[] Zeros = new byte[128 << 10];

    private long _unflushedEndOffset;

    // The file has never been written beyond this offset.
    private long _everWrittenEndOffset;

    public LogTailWriter(RecoveredLog recovered)
    {
        Segment = recovered.Segments[^1];
        NextRecordOffset = recovered.NextRecordOffset;
        LastHeaderChecksum = recovered.LastHeaderChecksum;
        HasSegmentStartRecords = recovered.HasSegmentStartRecords;
        PreviousSegmentSealChecksum = recovered.PreviousSegmentSealChecksum;
        _unflushedEndOffset = recovered.TornWriteEnd;
        _everWrittenEndOffset = Segment.File.WrittenEnd;
    }

    public WalSegment Segment { get; private set; }

    public long NextRecordOffset { get; private set; }

    public uint LastHeaderChecksum { get; private set; }

    /// <summary>Whether the segment's start records, which repeat the groups' states, have been written.</summary>
    public bool HasSegmentStartRecords { get; private set; }

    /// <summary>The header checksum of the seal of the segment before.</summary>
    public uint PreviousSegmentSealChecksum { get; private set; }

    /// <summary>Whether every byte that was written is durable.</summary>
    public bool IsFlushed => _unflushedEndOffset <= NextRecordOffset;

    /// <summary>Bytes of records that still fit, with room kept for the seal and the zero header after it.</summary>
    public long FreeBytesInSegment => Segment.Header.FileBytes - NextRecordOffset - (2 * WalRecordHeader.SizeBytes);

    /// <summary>Zeroes the remains of an unfinished write, so that they can never be read as the continuation of a later write.</summary>
    public void ZeroTornWrite()
    {
        if (_unflushedEndOffset <= NextRecordOffset)
            return;
        long end = Math.Min(_unflushedEndOffset + WalRecordHeader.SizeBytes, Segment.Header.FileBytes);
        for (long offset = NextRecordOffset; offset < end; offset += Zeros.Length)
            Segment.File.Write(offset, Zeros.AsSpan(0, (int)Math.Min(Zeros.Length, end - offset)));
        Segment.File.Flush();
        _unflushedEndOffset = NextRecordOffset;
    }

    /// <summary>
    /// Fills in the fields that depend on the tail: each record's link to the previous checksum, its offset and checksum, and the end-of-batch flags.
    /// </summary>
    /// <param name="records">Encoded records of whole batches.</param>
    /// <param name="batchEnds">Offsets in <paramref name="records"/> after the last record of each batch, ascending.</param>
    /// <param name="pendingGroups">Counts the groups' records.</param>
    /// <param name="offsetInWrite">Where the records begin in their write.</param>
    /// <param name="lastChecksum">The header checksum of the preceding record.</param>
    /// <returns>The header checksum of the last record.</returns>
    public uint FinalizeHeaders(Span<byte> records, List<int> batchEnds, PendingGroupStates pendingGroups, int offsetInWrite, uint lastChecksum)
    {
        int batchIndex = 0;
        for (int offset = 0; offset < records.Length;)
        {
            Span<byte> record = records[offset..];
            WalRecordHeader header = WalRecordHeader.DecodeUnchecked(record);
            int nextOffset = offset + header.RecordSize;
            bool endsBatch = nextOffset == batchEnds[batchIndex];
            batchIndex += endsBatch ? 1 : 0;
            bool advancesCounter = header.Type is WalRecordType.Entry or WalRecordType.State or WalRecordType.Repair;
            (uint entryWriteCount, uint stateWriteCount) = advancesCounter
                ? pendingGroups.IncrementWriteCount(header.Type, header.GroupId)
                : (header.EntryWriteCount, header.StateWriteCount);
            header = header with
            {
                PreviousHeaderChecksum = lastChecksum,
                OffsetInWrite = offsetInWrite + offset,
                EntryWriteCount = entryWriteCount,
                StateWriteCount = stateWriteCount,
                Flags = endsBatch ? header.Flags | WalRecordFlags.EndOfBatch : header.Flags & ~WalRecordFlags.EndOfBatch,
            };
            header.WriteWithoutChecksum(record);
            lastChecksum = WalRecordHeader.WriteChecksum(record, Segment.Header.ChecksumSeed, NextRecordOffset + offsetInWrite + offset);
            offset = nextOffset;
        }

        return lastChecksum;
    }

    /// <summary>Writes stamped records and makes them durable.</summary>
    /// <param name="recordsWithTerminator">The records and a zero header after them, which the next write overwrites.</param>
    /// <param name="lastChecksum">What <see cref="FinalizeHeaders"/> returned.</param>
    public void Commit(ReadOnlySpan<byte> recordsWithTerminator, uint lastChecksum)
    {
        WriteWithoutFlush(0, recordsWithTerminator);
        if (recordsWithTerminator.Length <= ZeroAheadTriggerBytesMax && _unflushedEndOffset > _everWrittenEndOffset)
            WriteZerosAhead();
        Commit(recordsWithTerminator.Length - WalRecordHeader.SizeBytes, lastChecksum);
    }

    /// <summary>Writes one part of a group of records that are flushed together; see <see cref="Commit(int, uint)"/>.</summary>
    /// <param name="offsetInWrite">The part's offset within the whole write.</param>
    /// <param name="records">Stamped records. The last part ends with a zero header.</param>
    public void WriteWithoutFlush(int offsetInWrite, ReadOnlySpan<byte> records)
    {
        // A write begins where nothing is left of a failed one, and its parts have no gaps.
        Invariant.Check(offsetInWrite == 0 ? IsFlushed : _unflushedEndOffset == NextRecordOffset + offsetInWrite);
        _unflushedEndOffset = NextRecordOffset + offsetInWrite + records.Length;
        Segment.File.Write(NextRecordOffset + offsetInWrite, records);
    }

    /// <summary>Makes what was written durable.</summary>
    /// <param name="length">The total size of the written records.</param>
    /// <param name="lastChecksum">The header checksum of the last record.</param>
    public void Commit(int length, uint lastChecksum)
    {
        Segment.File.Flush();
        NextRecordOffset += length;
        _unflushedEndOffset = NextRecordOffset;
        LastHeaderChecksum = lastChecksum;
        HasSegmentStartRecords = true;
    }

    /// <summary>Durably seals this segment, and switches to the next, which is already prepared.</summary>
    public void SealAndSwitchTo(WalSegment next, PendingGroupStates pendingGroups)
    {
        Invariant.Check(HasSegmentStartRecords && next.Header.Sequence == Segment.Header.Sequence + 1);
        ZeroTornWrite();
        WalBatch sealBatch = new();
        sealBatch.AddRecord(WalRecordType.Seal, 0, next.Header.Sequence, 0, 0, []);
        uint lastChecksum = FinalizeHeaders(
            sealBatch.EncodedWithTerminator[..sealBatch.EncodedBytes], [sealBatch.EncodedBytes], pendingGroups, 0, LastHeaderChecksum);
        Commit(sealBatch.EncodedWithTerminator, lastChecksum);
        PreviousSegmentSealChecksum = lastChecksum;
        Segment = next;
        NextRecordOffset = WalSegmentHeader.HeaderAreaBytes;
        LastHeaderChecksum = next.Header.ChecksumSeed;
        HasSegmentStartRecords = false;
        _unflushedEndOffset = NextRecordOffset;
        _everWrittenEndOffset = next.File.WrittenEnd;
    }

    // Writes zeros ahead of the tail. The first write to preallocated space changes the file's block map, so its flush needs an extra device request
    // or journal commit. Zeroing ahead pays that cost once for many flushes. Reused segments do not need it.
    private void WriteZerosAhead()
    {
        _everWrittenEndOffset = Math.Min(_unflushedEndOffset + Zeros.Length, Segment.Header.FileBytes);
        Segment.File.Write(_unflushedEndOffset, Zeros.AsSpan(0, (int)(_everWrittenEndOffset - _unflushedEndOffset)));
    }
}
