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
    public ReadOnlySpan<byte> Take(int count)
    {
        if (count > _buffer.Length)
            return TakeLong(count);
        if (_end - _start < count)
            Fill();
        _start += count;
        return _buffer.AsSpan(_start - count, count);
    }

    // Long records use the file's shared buffer. Otherwise each of thousands of readers would keep a buffer for its longest record.
    private ReadOnlySpan<byte> TakeLong(int count)
    {
        long at = from - (_end - _start);
        (from, _start, _end) = (at + count, 0, 0);
        return file.Read(at, count);
    }

    private void Fill()
    {
        int left = _end - _start;
        _buffer.AsSpan(_start, left).CopyTo(_buffer);
        int more = (int)Math.Min(_buffer.Length - left, to - from);
        file.Read(from, _buffer.AsSpan(left, more));
        from += more;
        (_start, _end) = (0, left + more);
    }
}
