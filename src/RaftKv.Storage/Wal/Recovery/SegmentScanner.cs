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
    private readonly SegmentWindow _window;
    private readonly uint _seed;
    private readonly List<ScannedRecord> _records = [];
    private readonly List<DamagedRange> _damagedRanges = [];
    private uint? _lastChecksum;
    private long _latestWrite;
    private long _validEnd = SegmentHeader.AreaBytes;

    private SegmentScanner(SegmentWindow window, uint seed)
    {
        _window = window;
        _seed = seed;
        _lastChecksum = seed;
    }

    public static SegmentScan Scan(IStorageFile file, SegmentHeader header)
    {
        SegmentScanner scanner = new(new SegmentWindow(file, Math.Min(file.Length, header.FileBytes)), header.Seed);
        scanner.ReadRecords();
        return scanner.BuildResult();
    }

    private void ReadRecords()
    {
        long position = SegmentHeader.AreaBytes;
        while (true)
        {
            bool isHeaderValid = TryReadHeader(position, out RecordHeader header);
            bool inOrder = isHeaderValid && (_lastChecksum is null || header.PreviousChecksum == _lastChecksum);
            if (inOrder)
                _latestWrite = Math.Max(_latestWrite, position - header.OffsetInWrite);
            if (inOrder && TryReadPayload(position, header, out byte[]? payload))
            {
                _records.Add(new ScannedRecord(position, header, payload));
                _lastChecksum = header.Checksum;
                position += header.Size;
                _validEnd = position;
                if (header.Type == RecordType.Seal)
                    return;
                continue;
            }

            long next = inOrder ? position + header.Size : FindHeader(isHeaderValid ? position : position + RecordHeader.AlignmentBytes);
            _damagedRanges.Add(new DamagedRange(position, next, inOrder ? header : null, _records.Count));
            _lastChecksum = inOrder ? header.Checksum : null;
            if (next >= _window.Length)
                return;
            position = next;
            _validEnd = Math.Max(_validEnd, position);
        }
    }

    private SegmentScan BuildResult()
    {
        int tornIndex = _damagedRanges.FindIndex(range => range.Offset >= _latestWrite);
        int keptCount = tornIndex >= 0 ? _damagedRanges[tornIndex].RecordsBefore : _records.Count;
        long breaksAt = tornIndex >= 0 ? _damagedRanges[tornIndex].Offset : _validEnd;
        int lastDamage = tornIndex > 0 ? _damagedRanges[tornIndex - 1].RecordsBefore : 0;
        if (tornIndex >= 0)
        {
            while (keptCount > lastDamage && !_records[keptCount - 1].Header.EndsBatch)
                keptCount--;
            _damagedRanges.RemoveRange(tornIndex, _damagedRanges.Count - tornIndex);
        }

        bool hasDroppedRecords = keptCount < _records.Count;
        _records.RemoveRange(keptCount, _records.Count - keptCount);
        long end = keptCount > 0 ? _records[^1].Offset + _records[^1].Header.Size : SegmentHeader.AreaBytes;
        uint chain = keptCount > 0 ? _records[^1].Header.Checksum : _seed;
        if (_damagedRanges.Count > 0 && _damagedRanges[^1].RecordsBefore == keptCount)
        {
            end = _damagedRanges[^1].EndOffset;
            chain = _damagedRanges[^1].IntactHeader?.Checksum ?? chain;
        }

        bool isSealed = keptCount > 0 && _records[^1].Header.Type == RecordType.Seal;
        return new SegmentScan
        {
            Records = _records,
            Damage = _damagedRanges,
            End = end,
            LastChecksum = chain,
            LeftoverEnd = Math.Max(end, _validEnd),
            HasUnreadableEnd = !isSealed && (IsUnreadable(end) || IsUnreadable(breaksAt)),
            IsTorn = !isSealed && (hasDroppedRecords || _validEnd > end || !IsZero(end)),
        };
    }

    // Whether a read error affects the record at an offset, or its header if no valid record is there.
    private bool IsUnreadable(long offset)
    {
        if (offset >= _window.Length)
            return false;
        int size = TryReadHeader(offset, out RecordHeader header) ? header.Size : RecordHeader.Bytes;
        return _window.IsUnreadable(offset, Math.Min(size, _window.Length - offset));
    }

    private bool IsZero(long offset)
    {
        int count = (int)Math.Min(RecordHeader.Bytes, _window.Length - offset);
        return count <= 0 || _window.Get(offset, count).IndexOfAnyExcept((byte)0) < 0;
    }

    private bool TryReadHeader(long offset, out RecordHeader header)
    {
        header = default;
        return offset + RecordHeader.Bytes <= _window.Length
            && RecordHeader.TryRead(_window.Get(offset, RecordHeader.Bytes), _seed, offset, out header)
            && offset + header.Size <= _window.Length;
    }

    private bool TryReadPayload(long offset, RecordHeader header, out byte[]? payload)
    {
        ReadOnlySpan<byte> stored = _window.Get(offset, header.Size)[RecordHeader.Bytes..];
        payload = null;
        if (Crc32C.Compute(stored) != header.PayloadChecksum)
            return false;
        if (header.Type is RecordType.State or RecordType.GroupStart)
            payload = stored[..header.Length].ToArray();
        return true;
    }

    private long FindHeader(long offset)
    {
        while (offset < _window.WrittenEnd && offset + RecordHeader.Bytes <= _window.Length)
        {
            ReadOnlySpan<byte> piece = _window.GetFrom(offset, RecordHeader.Bytes);
            int found = RecordHeader.FindCandidate(piece);
            offset += found;
            if (found + RecordHeader.Bytes > piece.Length)
                continue;
            if (TryReadHeader(offset, out _))
                return offset;
            offset += RecordHeader.AlignmentBytes;
        }

        return _window.Length;
    }
}
