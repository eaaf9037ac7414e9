namespace RaftKv.Backups.Buckets;

/// <summary>
/// Reads an object in a bucket with range requests, and holds no connection between reads. The stream is seekable, so the truncation check fetches
/// only a file's last bytes. Sequential reading requests more and more of the following ranges in parallel.
/// </summary>
internal sealed class RangeRequestStream : Stream
{
    // Large enough for most change files, and cheap when a file is opened only to check that it exists.
    private const int FirstRangeBytes = 16 * 1024;
    private const int RangeBytes = 1 << 20;
    private const int RangesInFlightMax = 8;

    private readonly Func<long, Memory<byte>, CancellationToken, Task<long>> _fetchRange;
    private readonly CancellationTokenSource _disposeCancellation;
    private readonly Queue<(long Start, byte[] Buffer, Task<long> Length)> _pendingRanges = new();
    private byte[] _buffer;
    private (long Start, long End) _bufferedRange;
    private int _prefetchDepth;

    private RangeRequestStream(
        Func<long, Memory<byte>, CancellationToken, Task<long>> fetchRange, byte[] firstRangeBuffer, long length, CancellationToken cancellationToken)
    {
        (_fetchRange, _buffer, _bufferedRange, Length) = (fetchRange, firstRangeBuffer, (0, Math.Min(firstRangeBuffer.Length, length)), length);
        _disposeCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    }

    public override bool CanRead => true;

    public override bool CanSeek => true;

    public override bool CanWrite => false;

    public override long Length { get; }

    public override long Position { get; set; }

    /// <param name="fetchRange">Fills a buffer from an offset, or up to the object's end, and returns the object's length.</param>
    /// <param name="cancellationToken">Cancels this call and all later reads.</param>
    public static async Task<Stream> OpenAsync(
        Func<long, Memory<byte>, CancellationToken, Task<long>> fetchRange, CancellationToken cancellationToken)
    {
        byte[] firstRangeBuffer = new byte[FirstRangeBytes];
        return new RangeRequestStream(
            fetchRange, firstRangeBuffer, await fetchRange(0, firstRangeBuffer, cancellationToken).ConfigureAwait(false), cancellationToken);
    }

    public override int Read(Span<byte> buffer)
    {
        if (Position >= Length)
            return 0;
        if (Position < _bufferedRange.Start || Position >= _bufferedRange.End)
            FetchNextRange();
        int count = (int)Math.Min(buffer.Length, _bufferedRange.End - Position);
        _buffer.AsSpan((int)(Position - _bufferedRange.Start), count).CopyTo(buffer);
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
            if (_pendingRanges.Count > 0)
                _disposeCancellation.Cancel();
            DiscardPrefetched();
            _disposeCancellation.Dispose();
        }
        base.Dispose(disposing);
    }

    // Backups and restores read on threads of their own, which may block.
    private void FetchNextRange()
    {
        if (Position != _bufferedRange.End)
            DiscardPrefetched();
        _prefetchDepth = Math.Min(RangesInFlightMax, _prefetchDepth + 1);
        (byte[] spareBuffer, _buffer, _bufferedRange) = (_buffer, [], (-1, -1));
        for (long nextOffset = Position + ((long)_pendingRanges.Count * RangeBytes); _pendingRanges.Count < _prefetchDepth
            && nextOffset < Length; nextOffset += RangeBytes)
        {
            int count = (int)Math.Min(RangeBytes, Length - nextOffset);
            (byte[] buffer, spareBuffer) = (spareBuffer.Length >= count ? spareBuffer : new byte[count], []);
            _pendingRanges.Enqueue((nextOffset, buffer, _fetchRange(nextOffset, buffer.AsMemory(0, count), _disposeCancellation.Token)));
        }
        (long start, byte[] filledBuffer, Task<long> lengthTask) = _pendingRanges.Dequeue();
        if (lengthTask.GetAwaiter().GetResult() != Length)
            throw new IOException("The file was replaced while it was being read.");
        (_buffer, _bufferedRange) = (filledBuffer, (start, Math.Min(Length, start + RangeBytes)));
    }

    // No caller needs these ranges, so their failures are observed and ignored.
    private void DiscardPrefetched()
    {
        while (_pendingRanges.TryDequeue(out (long, byte[], Task<long> Length) range))
            _ = range.Length.ContinueWith(static task => task.Exception, default, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        _prefetchDepth = 0;
    }
}
