using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Reads a file forward in large pieces.</summary>
internal sealed class BufferedSegmentReader(IStorageFile file, long length)
{
    private const int ChunkBytes = 256 << 10;

    private readonly BadSectorTolerantReader _reader = new(file);
    private byte[] _buffer = [];
    private long _bufferFileOffset;
    private int _bufferedBytes;

    /// <summary>The length of the file. Later bytes are ignored.</summary>
    public long Length => length;

    /// <summary>The end of the bytes that were ever written. The rest is known to be zero without reading it.</summary>
    public long WrittenEndOffset { get; } = Math.Min(file.WrittenEnd, length);

    /// <summary>Bytes of the file, valid until the next call.</summary>
    /// <param name="offset">The first byte.</param>
    /// <param name="count">How many; the range lies within <see cref="Length"/>.</param>
    public ReadOnlySpan<byte> GetBytes(long offset, int count)
    {
        if (offset < _bufferFileOffset || offset + count > _bufferFileOffset + _bufferedBytes)
            FillBuffer(offset, count);
        return _buffer.AsSpan((int)(offset - _bufferFileOffset), count);
    }

    /// <summary>Returns all buffered bytes from an offset. They are valid until the next call.</summary>
    /// <param name="offset">The first byte.</param>
    /// <param name="countMin">The minimum number of bytes. The range must lie within <see cref="Length"/>.</param>
    public ReadOnlySpan<byte> GetAtLeast(long offset, int countMin)
    {
        _ = GetBytes(offset, countMin);
        return _buffer.AsSpan((int)(offset - _bufferFileOffset), (int)(_bufferFileOffset + _bufferedBytes - offset));
    }

    /// <summary>Whether any part of a previously requested range was unreadable.</summary>
    public bool IsUnreadable(long offset, long count) => _reader.IsUnreadable(offset, count);

    /// <summary>Returns the first offset from <paramref name="offset"/> on, rounded down to a multiple of 8, that has a nonzero byte.</summary>
    public long SkipZeros(long offset)
    {
        while (offset < length)
        {
            ReadOnlySpan<byte> chunk = GetBytes(offset, (int)Math.Min(ChunkBytes, length - offset));
            int nonZeroIndex = chunk.IndexOfAnyExcept((byte)0);
            if (nonZeroIndex >= 0)
                return offset + (nonZeroIndex & -WalRecordHeader.AlignmentBytes);
            offset += chunk.Length;
        }

        return length;
    }

    private void FillBuffer(long offset, int count)
    {
        int size = (int)Math.Min(Math.Max(count, ChunkBytes), length - offset);
        if (_buffer.Length < size)
            _buffer = GC.AllocateUninitializedArray<byte>(size);
        _bufferedBytes = 0;
        _reader.Read(offset, _buffer.AsSpan(0, size));
        _bufferFileOffset = offset;
        _bufferedBytes = size;
    }
}
