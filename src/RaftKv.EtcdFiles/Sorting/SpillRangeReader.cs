namespace RaftKv.EtcdFiles.Sorting;

/// <summary>Reads a range of the temporary file sequentially, with a buffer.</summary>
/// <param name="file">The file.</param>
/// <param name="from">The start offset.</param>
/// <param name="to">The end offset.</param>
/// <param name="bufferBytes">How much to read at a time.</param>
internal sealed class SpillRangeReader(SpillFile file, long from, long to, int bufferBytes)
{
    private readonly byte[] _buffer = new byte[Math.Min(bufferBytes, to - from)];
    private int _start;
    private int _end;

    /// <summary>Reads an exact number of bytes. They are valid until the next call to any reader of the same file.</summary>
    public ReadOnlySpan<byte> Read(int count)
    {
        if (count > _buffer.Length)
            return ReadLarge(count);
        if (_end - _start < count)
            Fill();
        _start += count;
        return _buffer.AsSpan(_start - count, count);
    }

    // Long records use the file's shared buffer. Otherwise each of thousands of readers would keep a buffer for its longest record.
    private ReadOnlySpan<byte> ReadLarge(int count)
    {
        long offset = from - (_end - _start);
        (from, _start, _end) = (offset + count, 0, 0);
        return file.Read(offset, count);
    }

    private void Fill()
    {
        int buffered = _end - _start;
        _buffer.AsSpan(_start, buffered).CopyTo(_buffer);
        int toRead = (int)Math.Min(_buffer.Length - buffered, to - from);
        file.Read(from, _buffer.AsSpan(buffered, toRead));
        from += toRead;
        (_start, _end) = (0, buffered + toRead);
    }
}
