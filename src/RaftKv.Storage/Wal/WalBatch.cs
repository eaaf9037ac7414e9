using System.Buffers.Binary;
using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Entries and states of any groups that are appended atomically. After a crash, either all of them exist or none.</summary>
/// <remarks>It is not thread-safe, and must not be changed during <see cref="WriteAheadLog.Append"/>. Reuse a batch to avoid allocations.</remarks>
public sealed class WalBatch
{
    private const int RetainedBufferBytesMax = 4 << 20;

    private byte[] _buffer = new byte[1024];
    private byte[] _compressionBuffer = [];
    private int _largestPayloadBytes;

    /// <summary>Whether nothing was added.</summary>
    public bool IsEmpty => RecordCount == 0;

    /// <summary>Bytes the batch takes in the log, headers included.</summary>
    public long Bytes => EncodedBytes;

    internal int EncodedBytes { get; private set; }

    internal int RecordCount { get; private set; }

    /// <summary>Whether the batch was appended, and has not changed since.</summary>
    internal bool IsDurable { get; set; }

    /// <summary>Sets a group's state blob; the last one set is what <see cref="WriteAheadLog.State"/> returns.</summary>
    /// <param name="group">The group, not negative.</param>
    /// <param name="state">
    /// The blob, which is copied. Keep it to a few kilobytes, because it stays in memory and is written to each new segment.
    /// </param>
    public void SetState(long group, ReadOnlySpan<byte> state) => AddRecord(WalRecordType.State, group, 0, 0, 0, state);

    /// <summary>Adds an entry. If the index exists, the entry at that index and all later entries are replaced.</summary>
    /// <param name="group">The group, not negative.</param>
    /// <param name="index">Position in the group's log, from 1; at most one past the last, unless the group's log is empty.</param>
    /// <param name="tag">A 64-bit value of your choice, which <see cref="WriteAheadLog.Tag"/> returns without reading the disk.</param>
    /// <param name="kind">A byte that is stored with the entry.</param>
    /// <param name="payload">The bytes, copied; at most 1 GiB.</param>
    public void AddEntry(long group, long index, long tag, byte kind, ReadOnlySpan<byte> payload)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(index);
        AddRecord(WalRecordType.Entry, group, index, tag, kind, payload);
    }

    /// <summary>Restores an entry that was lost to damage. It replaces only the entry at its index, and keeps the later entries.</summary>
    /// <param name="group">The group, not negative.</param>
    /// <param name="index">The position of an entry the group has, damaged or not.</param>
    /// <param name="tag">The tag it was added with.</param>
    /// <param name="kind">The byte it was added with.</param>
    /// <param name="payload">The bytes it was added with, copied.</param>
    public void AddRepair(long group, long index, long tag, byte kind, ReadOnlySpan<byte> payload)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(index);
        AddRecord(WalRecordType.Repair, group, index, tag, kind, payload);
    }

    /// <summary>Empties the batch for reuse.</summary>
    public void Clear()
    {
        RecordCount = 0;
        IsDurable = false;
        EncodedBytes = 0;
        _largestPayloadBytes = 0;
        if (_buffer.Length > RetainedBufferBytesMax)
            _buffer = new byte[1024];
    }

    /// <summary>The encoded records followed by a zero header; checksums, chain and counters are still to be filled in.</summary>
    internal Span<byte> EncodedWithTerminator => _buffer.AsSpan(0, EncodedBytes + WalRecordHeader.SizeBytes);

    /// <summary>
    /// Compresses, in place, the entries of at least the threshold size that shrink by at least an eighth. Calling it again is cheap.
    /// </summary>
    internal void Compress(IBlockCodec codec, int thresholdBytes)
    {
        if (_largestPayloadBytes < thresholdBytes)
            return;
        int readOffset = 0;
        int writeOffset = 0;
        while (readOffset < EncodedBytes)
        {
            WalRecordHeader header = WalRecordHeader.DecodeUnchecked(_buffer.AsSpan(readOffset));
            bool shouldTryCompression = header.Type is WalRecordType.Entry or WalRecordType.Repair && (header.Flags & WalRecordFlags.Compressed) == 0
                && header.PayloadLength >= thresholdBytes;
            int originalRecordSize = header.RecordSize;
            shouldTryCompression = shouldTryCompression && !LooksRandom(_buffer.AsSpan(readOffset + WalRecordHeader.SizeBytes, header.PayloadLength));
            int compressedLength = shouldTryCompression
                ? codec.Compress(
                    _buffer.AsSpan(readOffset + WalRecordHeader.SizeBytes, header.PayloadLength), GetCompressionBuffer(header.PayloadLength))
                : 0;
            if (compressedLength > 0)
                header = ReplaceWithCompressed(writeOffset, header, _compressionBuffer.AsSpan(0, compressedLength));
            else if (writeOffset < readOffset)
                _buffer.AsSpan(readOffset, originalRecordSize).CopyTo(_buffer.AsSpan(writeOffset));
            readOffset += originalRecordSize;
            writeOffset += header.RecordSize;
        }

        EncodedBytes = writeOffset;
        _largestPayloadBytes = 0;
        _buffer.AsSpan(EncodedBytes, WalRecordHeader.SizeBytes).Clear();
    }

    /// <summary>Adds a group's current bounds and state, for the start of a segment.</summary>
    internal void AddGroupStartRecord(WalGroupIndex group) =>
        AddRecord(WalRecordType.GroupStart, group.GroupId, group.FirstIndex - 1, group.LastIndex, 0, group.StateBlob, group.EntryWriteCount,
            group.StateWriteCount);

    internal void AddRecord(
        WalRecordType type, long group, long index, long tag, byte kind, ReadOnlySpan<byte> payload, uint entryWriteCount = 0,
        uint stateWriteCount = 0)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(group);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(payload.Length, WalRecordHeader.PayloadBytesMax);
        int size = WalRecordHeader.RecordBytesForPayload(payload.Length);
        EnsureBufferSpace(size);
        Span<byte> record = _buffer.AsSpan(EncodedBytes, size);
        Span<byte> storedPayload = record[WalRecordHeader.SizeBytes..];
        payload.CopyTo(storedPayload);
        storedPayload[payload.Length..].Clear();
        WalRecordHeader header = new()
        {
            Type = type,
            GroupId = group,
            Index = index,
            Tag = tag,
            Kind = kind,
            PayloadLength = payload.Length,
            UncompressedLength = payload.Length,
            PayloadChecksum = Crc32C.Compute(storedPayload),
            EntryWriteCount = entryWriteCount,
            StateWriteCount = stateWriteCount,
        };
        header.WriteWithoutChecksum(record);
        EncodedBytes += size;
        RecordCount++;
        IsDurable = false;
        _largestPayloadBytes = Math.Max(_largestPayloadBytes, payload.Length);
        _buffer.AsSpan(EncodedBytes, WalRecordHeader.SizeBytes).Clear();
    }

    /// <summary>Whether the byte values in a sample of the payload are about uniformly distributed, as in encrypted or compressed data.</summary>
    private static bool LooksRandom(ReadOnlySpan<byte> payload)
    {
        // Sample in runs. Single bytes would each load a cache line, and so touch nearly the whole payload.
        const int sampleCount = 16;
        const int bytesPerSample = 64;
        const int sampledBytes = sampleCount * bytesPerSample;
        const int expectedSumOfSquares = sampledBytes + (sampledBytes * sampledBytes / 256);
        if (payload.Length < sampledBytes)
            return false;
        Span<ushort> byteHistogram = stackalloc ushort[256];
        byteHistogram.Clear();
        int sampleStride = payload.Length / sampleCount;
        for (int sample = 0; sample < sampleCount; sample++)
        {
            foreach (byte value in payload.Slice(sample * sampleStride, bytesPerSample))
                byteHistogram[value]++;
        }

        int sumOfSquares = 0;
        foreach (ushort count in byteHistogram)
            sumOfSquares += count * count;
        return sumOfSquares < expectedSumOfSquares * 5 / 4;
    }

    private Span<byte> GetCompressionBuffer(int length)
    {
        int compressedBytesMax = length - (length / 8);
        if (_compressionBuffer.Length < compressedBytesMax)
            _compressionBuffer = new byte[compressedBytesMax];
        return _compressionBuffer.AsSpan(0, compressedBytesMax);
    }

    private WalRecordHeader ReplaceWithCompressed(int offset, WalRecordHeader header, ReadOnlySpan<byte> compressed)
    {
        header = header with { PayloadLength = compressed.Length, Flags = header.Flags | WalRecordFlags.Compressed };
        Span<byte> storedPayload = _buffer.AsSpan(offset + WalRecordHeader.SizeBytes, header.RecordSize - WalRecordHeader.SizeBytes);
        compressed.CopyTo(storedPayload);
        storedPayload[compressed.Length..].Clear();
        header = header with { PayloadChecksum = Crc32C.Compute(storedPayload) };
        header.WriteWithoutChecksum(_buffer.AsSpan(offset));
        return header;
    }

    private void EnsureBufferSpace(int size)
    {
        long neededBytes = (long)EncodedBytes + size + WalRecordHeader.SizeBytes;
        if (neededBytes <= _buffer.Length)
            return;
        if (neededBytes > Array.MaxLength)
            throw new ArgumentException($"A batch of {neededBytes} bytes is too large.");
        Array.Resize(ref _buffer, (int)Math.Min(Array.MaxLength, Math.Max(neededBytes, 2L * _buffer.Length)));
    }
}
