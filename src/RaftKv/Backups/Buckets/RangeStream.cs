namespace RaftKv.Backups.Buckets;

/// <summary>
/// Reads an object in a bucket with range requests, and holds no connection between reads. The stream is seekable, so the truncation check fetches
/// only a file's last bytes.
/// </summary>
internal sealed class RangeStream : Stream
{
    // Large enough for most change files, and cheap when a file is opened only to check that it exists.
    private const int FirstBytes = 16 * 1024;
    private const int RangeBytesMax = 4 << 20;

    private readonly Func<long, Memory<byte>, Task<long>> _fetch;
    private byte[] _buffer;
    private (long Start, long End) _buffered;

    private RangeStream(Func<long, Memory<byte>, Task<long>> fetch, byte[] first, long length) =>
        (_fetch, _buffer, _buffered, Length) = (fetch, first, (0, Math.Min(first.Length, length)), length);

    public override bool CanRead => true;

    public override bool CanSeek => true;

    public override bool CanWrite => false;

    public override long Length { get; }

    public override long Position { get; set; }

    /// <param name="fetch">Fills a buffer from an offset, or up to the object's end, and returns the object's length.</param>
    public static async Task<Stream> OpenAsync(Func<long, Memory<byte>, Task<long>> fetch)
    {
        byte[] first = new byte[FirstBytes];
        return new RangeStream(fetch, first, await fetch(0, first).ConfigureAwait(false));
    }

    public override int Read(Span<byte> buffer)
    {
        if (Position >= Length)
            return 0;
        if (Position < _buffered.Start || Position >= _buffered.End)
            Fetch();
        int count = (int)Math.Min(buffer.Length, _buffered.End - Position);
        _buffer.AsSpan((int)(Position - _buffered.Start), count).CopyTo(buffer);
        Position += count;
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override long Seek(long offset, SeekOrigin origin) =>
        Position = offset + origin switch { SeekOrigin.Begin => 0, SeekOrigin.Current => Position, _ => Length };

    public override void Flush()
    {
    }

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    // Backups and restores read on threads of their own, which may block.
    private void Fetch()
    {
        int count = (int)Math.Min(RangeBytesMax, Length - Position);
        _buffered = default;
        if (_buffer.Length < count)
            _buffer = new byte[count];
        if (_fetch(Position, _buffer.AsMemory(0, count)).GetAwaiter().GetResult() != Length)
            throw new IOException("The file was replaced while it was being read.");
        _buffered = (Position, Position + count);
    }
}
