namespace RaftKv.EtcdFiles.Sorting;

/// <summary>Reads a range of the temporary file sequentially, with a buffer.</summary>
/// <param name="file">The file.</param>
/// <param name="fileOffset">The start offset.</param>
/// <param name="endOffset">The end offset.</param>
/// <param name="bufferBytes">How much to read at a time.</param>
internal sealed class SpillRangeReader(SpillFile file, long fileOffset, long endOffset, int bufferBytes)
{
    private readonly byte[] _buffer = new byte[Math.Min(bufferBytes, endOffset - fileOffset)];
    private int _bufferStart;
    private int _bufferEnd;

    /// <summary>Reads an exact number of bytes. They are valid until the next call to any reader of the same file.</summary>
    public ReadOnlySpan<byte> Read(int count)
    {
        if (count > _buffer.Length)
            return ReadIntoSharedBuffer(count);
        if (_bufferEnd - _bufferStart < count)
            FillBuffer();
        _bufferStart += count;
        return _buffer.AsSpan(_bufferStart - count, count);
    }

    // Long records use the file's shared buffer. Otherwise each of thousands of readers would keep a buffer for its longest record.
    private ReadOnlySpan<byte> ReadIntoSharedBuffer(int count)
    {
        long offset = fileOffset - (_bufferEnd - _bufferStart);
        (fileOffset, _bufferStart, _bufferEnd) = (offset + count, 0, 0);
        return file.Read(offset, count);
    }

    private void FillBuffer()
    {
        int bufferedBytes = _bufferEnd - _bufferStart;
        _buffer.AsSpan(_bufferStart, bufferedBytes).CopyTo(_buffer);
        int bytesToRead = (int)Math.Min(_buffer.Length - bufferedBytes, endOffset - fileOffset);
        file.Read(fileOffset, _buffer.AsSpan(bufferedBytes, bytesToRead));
        fileOffset += bytesToRead;
        (_bufferStart, _bufferEnd) = (0, bufferedBytes + bytesToRead);
    }
}
