using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Reads a segment from its start, and distinguishes a torn write from damage.</summary>
/// <remarks>
/// A write starts only after the previous write was flushed. So if a record of a later write follows an invalid range, that range was once durable,
/// and has been damaged. If nothing follows, or only parts of the same write, the write was never acknowledged. It is then a torn write, and the log
/// ends at the last complete batch.
/// </remarks>
internal sealed class SegmentScanner
{
    private readonly BufferedSegmentReader _reader;
    private readonly uint _checksumSeed;
    private readonly List<ScannedRecord> _records = [];
    private readonly List<DamagedRange> _damagedRanges = [];
    private uint? _lastHeaderChecksum;
    private long _latestWriteStartOffset;
    private long _validEndOffset = WalSegmentHeader.HeaderAreaBytes;

    private SegmentScanner(BufferedSegmentReader reader, uint seed)
    {
        _reader = reader;
        _checksumSeed = seed;
        _lastHeaderChecksum = seed;
    }

    public static SegmentScanResult Scan(IStorageFile file, WalSegmentHeader header)
    {
        SegmentScanner scanner = new(new BufferedSegmentReader(file, Math.Min(file.Length, header.FileBytes)), header.ChecksumSeed);
        scanner.ReadRecords();
        return scanner.BuildResult();
    }

    private void ReadRecords()
    {
        long position = WalSegmentHeader.HeaderAreaBytes;
        while (true)
        {
            bool isHeaderValid = TryReadHeader(position, out WalRecordHeader header);
            bool continuesChecksumChain = isHeaderValid && (_lastHeaderChecksum is null || header.PreviousHeaderChecksum == _lastHeaderChecksum);
            if (continuesChecksumChain)
                _latestWriteStartOffset = Math.Max(_latestWriteStartOffset, position - header.OffsetInWrite);
            if (continuesChecksumChain && TryReadPayload(position, header, out byte[]? payload))
            {
                _records.Add(new ScannedRecord(position, header, payload));
                _lastHeaderChecksum = header.HeaderChecksum;
                position += header.RecordSize;
                _validEndOffset = position;
                if (header.Type == WalRecordType.Seal)
                    return;
                continue;
            }

            long nextOffset = continuesChecksumChain
                ? position + header.RecordSize
                : FindNextHeaderOffset(isHeaderValid ? position : position + WalRecordHeader.AlignmentBytes);
            _damagedRanges.Add(new DamagedRange(position, nextOffset, continuesChecksumChain ? header : null, _records.Count));
            _lastHeaderChecksum = continuesChecksumChain ? header.HeaderChecksum : null;
            if (nextOffset >= _reader.Length)
                return;
            position = nextOffset;
            _validEndOffset = Math.Max(_validEndOffset, position);
        }
    }

    private SegmentScanResult BuildResult()
    {
        int firstTornRangeIndex = _damagedRanges.FindIndex(range => range.Offset >= _latestWriteStartOffset);
        int keptRecordCount = firstTornRangeIndex >= 0 ? _damagedRanges[firstTornRangeIndex].PrecedingRecordCount : _records.Count;
        long firstInvalidOffset = firstTornRangeIndex >= 0 ? _damagedRanges[firstTornRangeIndex].Offset : _validEndOffset;
        int recordsBeforeLastDamage = firstTornRangeIndex > 0 ? _damagedRanges[firstTornRangeIndex - 1].PrecedingRecordCount : 0;
        if (firstTornRangeIndex >= 0)
        {
            while (keptRecordCount > recordsBeforeLastDamage && !_records[keptRecordCount - 1].Header.EndsBatch)
                keptRecordCount--;
            _damagedRanges.RemoveRange(firstTornRangeIndex, _damagedRanges.Count - firstTornRangeIndex);
        }

        bool hasDroppedRecords = keptRecordCount < _records.Count;
        _records.RemoveRange(keptRecordCount, _records.Count - keptRecordCount);
        long endOffset = keptRecordCount > 0 ? _records[^1].Offset + _records[^1].Header.RecordSize : WalSegmentHeader.HeaderAreaBytes;
        uint lastHeaderChecksum = keptRecordCount > 0 ? _records[^1].Header.HeaderChecksum : _checksumSeed;
        if (_damagedRanges.Count > 0 && _damagedRanges[^1].PrecedingRecordCount == keptRecordCount)
        {
            endOffset = _damagedRanges[^1].EndOffset;
            lastHeaderChecksum = _damagedRanges[^1].IntactHeader?.HeaderChecksum ?? lastHeaderChecksum;
        }

        bool isSealed = keptRecordCount > 0 && _records[^1].Header.Type == WalRecordType.Seal;
        return new SegmentScanResult
        {
            Records = _records,
            DamagedRanges = _damagedRanges,
            NextRecordOffset = endOffset,
            LastHeaderChecksum = lastHeaderChecksum,
            TornWriteEnd = Math.Max(endOffset, _validEndOffset),
            HasUnreadableEnd = !isSealed && (IsUnreadable(endOffset) || IsUnreadable(firstInvalidOffset)),
            HasTornWrite = !isSealed && (hasDroppedRecords || _validEndOffset > endOffset || !IsHeaderZeroed(endOffset)),
        };
    }

    // Whether a read error affects the record at an offset, or its header if no valid record is there.
    private bool IsUnreadable(long offset)
    {
        if (offset >= _reader.Length)
            return false;
        int size = TryReadHeader(offset, out WalRecordHeader header) ? header.RecordSize : WalRecordHeader.SizeBytes;
        return _reader.IsUnreadable(offset, Math.Min(size, _reader.Length - offset));
    }

    private bool IsHeaderZeroed(long offset)
    {
        int count = (int)Math.Min(WalRecordHeader.SizeBytes, _reader.Length - offset);
        return count <= 0 || _reader.GetBytes(offset, count).IndexOfAnyExcept((byte)0) < 0;
    }

    private bool TryReadHeader(long offset, out WalRecordHeader header)
    {
        header = default;
        return offset + WalRecordHeader.SizeBytes <= _reader.Length
            && WalRecordHeader.TryDecode(_reader.GetBytes(offset, WalRecordHeader.SizeBytes), _checksumSeed, offset, out header)
            && offset + header.RecordSize <= _reader.Length;
    }

    private bool TryReadPayload(long offset, WalRecordHeader header, out byte[]? payload)
    {
        ReadOnlySpan<byte> storedPayload = _reader.GetBytes(offset, header.RecordSize)[WalRecordHeader.SizeBytes..];
        payload = null;
        if (Crc32C.Compute(storedPayload) != header.PayloadChecksum)
            return false;
        if (header.Type is WalRecordType.State or WalRecordType.GroupStart)
            payload = storedPayload[..header.PayloadLength].ToArray();
        return true;
    }

    private long FindNextHeaderOffset(long offset)
    {
        while (offset < _reader.WrittenEndOffset && offset + WalRecordHeader.SizeBytes <= _reader.Length)
        {
            ReadOnlySpan<byte> chunk = _reader.GetAtLeast(offset, WalRecordHeader.SizeBytes);
            int candidateOffset = WalRecordHeader.FindPossibleHeader(chunk);
            offset += candidateOffset;
            if (candidateOffset + WalRecordHeader.SizeBytes > chunk.Length)
                continue;
            if (TryReadHeader(offset, out _))
                return offset;
            offset += WalRecordHeader.AlignmentBytes;
        }

        return _reader.Length;
    }
}
