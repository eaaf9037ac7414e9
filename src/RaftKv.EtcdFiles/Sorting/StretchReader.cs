namespace RaftKv.EtcdFiles.Sorting;

/// <summary>Reads a stretch of a file from its beginning to its end.</summary>
/// <param name="file">The file.</param>
/// <param name="from">Where the stretch begins.</param>
/// <param name="to">Where it ends.</param>
/// <param name="bufferBytes">How much to read at a time.</param>
internal sealed class StretchReader(SpillFile file, long from, long to, int bufferBytes)
{
    private readonly byte[] _buffer = new byte[Math.Min(bufferBytes, to - from)];
    private int _start;
    private int _end;

    /// <summary>The next bytes, which must be there; good until the next call, of this or another reader of the file.</summary>
    public ReadOnlySpan<byte> Take(int count)
    {
        if (count > _buffer.Length)
            return TakeLong(count);
        if (_end - _start < count)
            Fill();
        _start += count;
        return _buffer.AsSpan(_start - count, count);
    }

    // There may be thousands of readers, and each would keep memory for the longest record that it has met.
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
