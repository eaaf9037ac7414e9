using System.Net.Http.Headers;

namespace RaftKv.Backups.Buckets;

/// <summary>One request to a bucket. It times out only if no bytes move, so a slow link can take as long as it needs.</summary>
internal sealed class BucketRequest : IDisposable
{
    /// <summary>This is the only timeout that applies during a restore, also to a target of the application.</summary>
    public static readonly TimeSpan IdleTimeMax = TimeSpan.FromSeconds(100);

    private readonly Lock _lock = new();
    private readonly TransferContext? _job = TransferContext.Current;
    private readonly CancellationTokenSource _deadline;
    private readonly CancellationTokenSource _either;
    private bool _isDisposed;

    public BucketRequest(TimeProvider time, CancellationToken cancellationToken)
    {
        _deadline = new CancellationTokenSource(IdleTimeMax, time);
        _either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _deadline.Token);
    }

    public CancellationToken Token => _either.Token;

    public bool HasTimedOut => _deadline.IsCancellationRequested;

    /// <summary>Returns a request body that counts as progress while the SDK reads it.</summary>
    public Stream Body(ArraySegment<byte> bytes) => new ReportingStream(bytes, this);

    /// <summary>Copies the response to a request for a range into the buffer, and returns the length of the whole object.</summary>
    public async Task<long> ReceiveAsync(Stream body, string? contentRange, long offset, Memory<byte> buffer)
    {
        if (!ContentRangeHeaderValue.TryParse(contentRange, out ContentRangeHeaderValue? range) || range.From != offset || range.Length is null)
            throw new InvalidOperationException("The service did not return the requested range.");
        for (Memory<byte> rest = buffer[..(int)Math.Min(buffer.Length, range.Length.Value - offset)]; !rest.IsEmpty; Progress())
            rest = rest[await body.ReadAtLeastAsync(rest, 1, throwOnEndOfStream: true, Token).ConfigureAwait(false)..];
        return range.Length.Value;
    }

    /// <summary>Restarts the timeout of this request, and that of its backup job.</summary>
    public void Progress()
    {
        lock (_lock)
        {
            // The HTTP client may still read the body after an early response has ended the request.
            if (_isDisposed)
                return;
#pragma warning disable RS0030 // The source has a TimeProvider.
            _deadline.CancelAfter(IdleTimeMax);
#pragma warning restore RS0030
        }
        _job?.Progress();
    }

    public void Dispose()
    {
        lock (_lock)
            _isDisposed = true;
        _either.Dispose();
        _deadline.Dispose();
    }

    private sealed class ReportingStream(ArraySegment<byte> bytes, BucketRequest request)
        : MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false)
    {
        // In a derived class, MemoryStream routes all other reads and copies to this overload.
        public override int Read(byte[] buffer, int offset, int count)
        {
            request.Progress();
            return base.Read(buffer, offset, count);
        }
    }
}
