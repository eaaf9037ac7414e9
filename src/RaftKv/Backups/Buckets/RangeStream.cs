namespace RaftKv.Backups.Buckets;

/// <summary>
/// Reads an object in a bucket with range requests, and holds no connection between reads. The stream is seekable, so the truncation check fetches
/// only a file's last bytes. Sequential reading requests more and more of the following ranges in parallel.
/// </summary>
internal sealed class RangeStream : Stream
{
    // Large enough for most change files, and cheap when a file is opened only to check that it exists.
    private const int FirstBytes = 16 * 1024;
    private const int RangeBytes = 1 << 20;
    private const int RangesInFlightMax = 8;

    private readonly Func<long, Memory<byte>, CancellationToken, Task<long>> _fetch;
    private readonly CancellationTokenSource _closing;
    private readonly Queue<(long Start, byte[] Buffer, Task<long> Length)> _requested = new();
    private byte[] _buffer;
    private (long Start, long End) _buffered;
    private int _rangesInFlight;

    private RangeStream(Func<long, Memory<byte>, CancellationToken, Task<long>> fetch, byte[] first, long length, CancellationToken cancellationToken)
    {
        (_fetch, _buffer, _buffered, Length) = (fetch, first, (0, Math.Min(first.Length, length)), length);
        _closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    }

    public override bool CanRead => true;

    public override bool CanSeek => true;

    public override bool CanWrite => false;

    public override long Length { get; }

    public override long Position { get; set; }

    /// <param name="fetch">Fills a buffer from an offset, or up to the object's end, and returns the object's length.</param>
    /// <param name="cancellationToken">Cancels this call and all later reads.</param>
    public static async Task<Stream> OpenAsync(Func<long, Memory<byte>, CancellationToken, Task<long>> fetch, CancellationToken cancellationToken)
    {
        byte[] first = new byte[FirstBytes];
        return new RangeStream(fetch, first, await fetch(0, first, cancellationToken).ConfigureAwait(false), cancellationToken);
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

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            if (_requested.Count > 0)
                _closing.Cancel();
            DiscardPrefetched();
            _closing.Dispose();
        }
        base.Dispose(disposing);
    }

    // Backups and restores read on threads of their own, which may block.
    private void Fetch()
    {
        if (Position != _buffered.End)
            DiscardPrefetched();
        _rangesInFlight = Math.Min(RangesInFlightMax, _rangesInFlight + 1);
        (byte[] spare, _buffer, _buffered) = (_buffer, [], (-1, -1));
        for (long next = Position + ((long)_requested.Count * RangeBytes); _requested.Count < _rangesInFlight && next < Length; next += RangeBytes)
        {
            int count = (int)Math.Min(RangeBytes, Length - next);
            (byte[] buffer, spare) = (spare.Length >= count ? spare : new byte[count], []);
            _requested.Enqueue((next, buffer, _fetch(next, buffer.AsMemory(0, count), _closing.Token)));
        }
        (long start, byte[] filled, Task<long> length) = _requested.Dequeue();
        if (length.GetAwaiter().GetResult() != Length)
            throw new IOException("The file was replaced while it was being read.");
        (_buffer, _buffered) = (filled, (start, Math.Min(Length, start + RangeBytes)));
    }

    // No caller needs these ranges, so their failures are observed and ignored.
    private void DiscardPrefetched()
    {
        while (_requested.TryDequeue(out (long, byte[], Task<long> Length) range))
            _ = range.Length.ContinueWith(static task => task.Exception, default, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        _rangesInFlight = 0;
    }
}
