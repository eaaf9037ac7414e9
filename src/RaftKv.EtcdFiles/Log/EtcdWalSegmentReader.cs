using System.Buffers.Binary;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>Reads the records of one log file, and verifies the running checksum that spans all files.</summary>
/// <remarks>
/// As in etcd, a torn record at the end of the last file is dropped. Any other damage is an error, because the records after it may have been
/// acknowledged.
/// </remarks>
internal sealed class EtcdWalSegmentReader : IDisposable
{
    private const int FrameHeaderBytes = sizeof(ulong);
    private const int SectorBytes = 512;
    private const int BufferBytes = 1 << 20;

    private readonly FileStream _file;
    private readonly bool _isLastSegment;
    private byte[] _recordBuffer = new byte[4096];
    private long _offset;
    private long _currentRecordOffset;
    private int _paddingBytes;       // The number of padding bytes after the current record.

    /// <param name="path">The file.</param>
    /// <param name="isLast">Whether this is the log's last file.</param>
    /// <param name="checksum">The running checksum at the end of the previous file, or null for the first file.</param>
    public EtcdWalSegmentReader(string path, bool isLast, uint? checksum)
    {
        _file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, BufferBytes);
        (_isLastSegment, RunningChecksum) = (isLast, checksum);
    }

    /// <summary>The running checksum.</summary>
    public uint? RunningChecksum { get; private set; }

    public EtcdWalRecordKind RecordKind { get; private set; }

    /// <summary>The record's payload. It is valid until the next record is read.</summary>
    public ReadOnlyMemory<byte> RecordPayload { get; private set; }

    /// <summary>Reads the next record. Returns false at the end.</summary>
    /// <exception cref="EtcdFileException">The file is damaged.</exception>
    public bool MoveNext()
    {
        while (TryReadFrame(out int paddedLength))
        {
            ReadOnlySpan<byte> record = _recordBuffer.AsSpan(0, paddedLength);
            if (!TryParseRecord(record, out uint storedChecksum))
                return StopIfTornOrThrow(paddedLength, "cannot be read");
            if (RecordKind == EtcdWalRecordKind.Checksum)
            {
                // The first remaining file has no predecessor to compare with, so its checksum record seeds the running checksum.
                if (RunningChecksum is { } runningChecksum && runningChecksum != storedChecksum)
                    throw CreateDamagedRecordError("does not continue where the file before it ended");
                RunningChecksum = storedChecksum;
                AdvancePastFrame(paddedLength);
                continue;
            }
            uint computedChecksum = Crc32C.Compute(RunningChecksum ?? 0, RecordPayload.Span);
            if (storedChecksum != computedChecksum)
                return StopIfTornOrThrow(paddedLength, "fails its checksum");
            RunningChecksum = computedChecksum;
            AdvancePastFrame(paddedLength);
            return true;
        }
        return false;
    }

    public EtcdFileException CreateDamagedRecordError(string problem) =>
        EtcdFileException.Damaged(_file.Name, _currentRecordOffset, $"the record at that offset {problem}");

    public void Dispose() => _file.Dispose();

    // In the length field, the low 56 bits are the record's length, and the top byte encodes the padding.
    private bool TryReadFrame(out int paddedLength)
    {
        paddedLength = 0;
        _file.Position = _currentRecordOffset = _offset;
        long remainingBytes = _file.Length - _offset;
        Span<byte> frameHeader = stackalloc byte[FrameHeaderBytes];
        if (remainingBytes < FrameHeaderBytes)
            return remainingBytes != 0 && !_isLastSegment ? throw CreateDamagedRecordError("is truncated") : false;
        _file.ReadExactly(frameHeader);
        ulong lengthField = BinaryPrimitives.ReadUInt64LittleEndian(frameHeader);
        if (lengthField == 0)
            return false;
        ulong unpaddedLength = lengthField & 0x00FF_FFFF_FFFF_FFFF;
        int paddingBytes = (lengthField >> 63) == 0 ? 0 : (int)(lengthField >> 56) & 7;
        if (unpaddedLength + (ulong)paddingBytes > (ulong)(remainingBytes - FrameHeaderBytes))
            return _isLastSegment ? false : throw CreateDamagedRecordError("is truncated");
        paddedLength = (int)Math.Min(unpaddedLength + (ulong)paddingBytes, (ulong)Array.MaxLength);
        if (_recordBuffer.Length < paddedLength)
            _recordBuffer = new byte[Math.Max(paddedLength, 2 * Math.Min(_recordBuffer.Length, Array.MaxLength / 2))];
        _file.ReadExactly(_recordBuffer, 0, paddedLength);
        _paddingBytes = paddingBytes;
        return true;
    }

    private void AdvancePastFrame(int paddedLength) => _offset += FrameHeaderBytes + paddedLength;

    private bool TryParseRecord(ReadOnlySpan<byte> record, out uint checksum)
    {
        checksum = 0;
        (RecordKind, RecordPayload) = (0, default);
        ProtoReader fieldReader = new(record[..^_paddingBytes]);
        while (fieldReader.MoveNext())
        {
            switch (fieldReader.FieldNumber)
            {
                case 1:
                    RecordKind = (EtcdWalRecordKind)fieldReader.NumberValue;
                    break;
                case 2:
                    checksum = (uint)fieldReader.NumberValue;
                    break;
                case 3:
                    record.Overlaps(fieldReader.Bytes, out int offset);
                    RecordPayload = fieldReader.Bytes.IsEmpty ? default : _recordBuffer.AsMemory(offset, fieldReader.Bytes.Length);
                    break;
            }
        }
        return !fieldReader.IsMalformed && RecordKind is >= EtcdWalRecordKind.Metadata and <= EtcdWalRecordKind.Snapshot;
    }

    // A torn write leaves at least one sector of zeros. Without one, the record is corrupt.
    private bool StopIfTornOrThrow(int paddedLength, string problem)
    {
        for (int offset = 0; _isLastSegment && offset < paddedLength;)
        {
            long fileOffset = _currentRecordOffset + FrameHeaderBytes + offset;
            int bytesInSector = (int)Math.Min(SectorBytes - (fileOffset % SectorBytes), paddedLength - offset);
            if (!_recordBuffer.AsSpan(offset, bytesInSector).ContainsAnyExcept((byte)0))
                return false;
            offset += bytesInSector;
        }
        throw CreateDamagedRecordError(problem);
    }
}
