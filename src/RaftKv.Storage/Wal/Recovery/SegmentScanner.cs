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
    private uint? _lastChecksum;
    private long _latestWriteOffset;
    private long _validEnd = SegmentHeader.HeaderAreaBytes;

    private SegmentScanner(BufferedSegmentReader reader, uint seed)
    {
        _reader = reader;
        _checksumSeed = seed;
        _lastChecksum = seed;
    }

    public static SegmentScanResult Scan(IStorageFile file, SegmentHeader header)
    {
        SegmentScanner scanner = new(new BufferedSegmentReader(file, Math.Min(file.Length, header.FileBytes)), header.ChecksumSeed);
        scanner.ReadRecords();
        return scanner.BuildResult();
    }

    private void ReadRecords()
    {
        long position = SegmentHeader.HeaderAreaBytes;
        while (true)
        {
            bool isHeaderValid = TryReadHeader(position, out RecordHeader header);
            bool continuesChecksumChain = isHeaderValid && (_lastChecksum is null || header.PreviousChecksum == _lastChecksum);
            if (continuesChecksumChain)
                _latestWriteOffset = Math.Max(_latestWriteOffset, position - header.OffsetInWrite);
            if (continuesChecksumChain && TryReadPayload(position, header, out byte[]? payload))
            {
                _records.Add(new ScannedRecord(position, header, payload));
                _lastChecksum = header.Checksum;
                position += header.RecordSize;
                _validEnd = position;
                if (header.Type == RecordType.Seal)
                    return;
                continue;
            }

            long nextOffset = continuesChecksumChain
                ? position + header.RecordSize
                : FindHeader(isHeaderValid ? position : position + RecordHeader.AlignmentBytes);
            _damagedRanges.Add(new DamagedRange(position, nextOffset, continuesChecksumChain ? header : null, _records.Count));
            _lastChecksum = continuesChecksumChain ? header.Checksum : null;
            if (nextOffset >= _reader.Length)
                return;
            position = nextOffset;
            _validEnd = Math.Max(_validEnd, position);
        }
    }

    private SegmentScanResult BuildResult()
    {
        int tornIndex = _damagedRanges.FindIndex(range => range.Offset >= _latestWriteOffset);
        int keptRecordCount = tornIndex >= 0 ? _damagedRanges[tornIndex].RecordsBefore : _records.Count;
        long firstInvalidOffset = tornIndex >= 0 ? _damagedRanges[tornIndex].Offset : _validEnd;
        int recordsBeforeLastDamage = tornIndex > 0 ? _damagedRanges[tornIndex - 1].RecordsBefore : 0;
        if (tornIndex >= 0)
        {
            while (keptRecordCount > recordsBeforeLastDamage && !_records[keptRecordCount - 1].Header.EndsBatch)
                keptRecordCount--;
            _damagedRanges.RemoveRange(tornIndex, _damagedRanges.Count - tornIndex);
        }

        bool hasDroppedRecords = keptRecordCount < _records.Count;
        _records.RemoveRange(keptRecordCount, _records.Count - keptRecordCount);
        long endOffset = keptRecordCount > 0 ? _records[^1].Offset + _records[^1].Header.RecordSize : SegmentHeader.HeaderAreaBytes;
        uint lastChecksum = keptRecordCount > 0 ? _records[^1].Header.Checksum : _checksumSeed;
        if (_damagedRanges.Count > 0 && _damagedRanges[^1].RecordsBefore == keptRecordCount)
        {
            endOffset = _damagedRanges[^1].EndOffset;
            lastChecksum = _damagedRanges[^1].IntactHeader?.Checksum ?? lastChecksum;
        }

        bool isSealed = keptRecordCount > 0 && _records[^1].Header.Type == RecordType.Seal;
        return new SegmentScanResult
        {
            Records = _records,
            DamagedRanges = _damagedRanges,
            EndOffset = endOffset,
            LastChecksum = lastChecksum,
            TornWriteEnd = Math.Max(endOffset, _validEnd),
            HasUnreadableEnd = !isSealed && (IsUnreadable(endOffset) || IsUnreadable(firstInvalidOffset)),
            IsTorn = !isSealed && (hasDroppedRecords || _validEnd > endOffset || !IsZero(endOffset)),
        };
    }

    // Whether a read error affects the record at an offset, or its header if no valid record is there.
    private bool IsUnreadable(long offset)
    {
        if (offset >= _reader.Length)
            return false;
        int size = TryReadHeader(offset, out RecordHeader header) ? header.RecordSize : RecordHeader.SizeBytes;
        return _reader.IsUnreadable(offset, Math.Min(size, _reader.Length - offset));
    }

    private bool IsZero(long offset)
    {
        int count = (int)Math.Min(RecordHeader.SizeBytes, _reader.Length - offset);
        return count <= 0 || _reader.Get(offset, count).IndexOfAnyExcept((byte)0) < 0;
    }

    private bool TryReadHeader(long offset, out RecordHeader header)
    {
        header = default;
        return offset + RecordHeader.SizeBytes <= _reader.Length
            && RecordHeader.TryRead(_reader.Get(offset, RecordHeader.SizeBytes), _checksumSeed, offset, out header)
            && offset + header.RecordSize <= _reader.Length;
    }

    private bool TryReadPayload(long offset, RecordHeader header, out byte[]? payload)
    {
        ReadOnlySpan<byte> storedPayload = _reader.Get(offset, header.RecordSize)[RecordHeader.SizeBytes..];
        payload = null;
        if (Crc32C.Compute(storedPayload) != header.PayloadChecksum)
            return false;
        if (header.Type is RecordType.State or RecordType.GroupStart)
            payload = storedPayload[..header.PayloadLength].ToArray();
        return true;
    }

    private long FindHeader(long offset)
    {
        while (offset < _reader.WrittenEnd && offset + RecordHeader.SizeBytes <= _reader.Length)
        {
            ReadOnlySpan<byte> chunk = _reader.GetAtLeast(offset, RecordHeader.SizeBytes);
            int candidateOffset = RecordHeader.FindPossibleHeader(chunk);
            offset += candidateOffset;
            if (candidateOffset + RecordHeader.SizeBytes > chunk.Length)
                continue;
            if (TryReadHeader(offset, out _))
                return offset;
            offset += RecordHeader.AlignmentBytes;
        }

        return _reader.Length;
    }
}
