using System.Net.Http.Headers;

namespace RaftKv.Backups.Buckets;

/// <summary>One request to a bucket. It times out only if no bytes move, so a slow link can take as long as it needs.</summary>
internal sealed class BucketRequest : IDisposable
{
    /// <summary>During a restore, this is the only timeout. It also applies to a custom backup target.</summary>
    public static readonly TimeSpan IdleTimeMax = TimeSpan.FromSeconds(100);

    // Socket buffers and proxies accept megabytes at once, and only the response shows that they have arrived. So the timeouts start only when a link
    // of 128 kbit/s would have delivered them. Smaller socket buffers would not help with a proxy, or with an application's own client.
    private const int AssumedBytesPerSecondMin = 16_000;
    private const int NetworkBufferedBytesMax = 16 << 20;

    private readonly Lock _lock = new();
    private readonly BackupProgressContext? _progressContext = BackupProgressContext.Current;
    private readonly CancellationTokenSource _timeoutSource;
    private readonly CancellationTokenSource _linkedSource;
    private bool _isDisposed;

    public BucketRequest(TimeProvider timeProvider, CancellationToken cancellationToken)
    {
        _timeoutSource = new CancellationTokenSource(IdleTimeMax, timeProvider);
        _linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _timeoutSource.Token);
    }

    public CancellationToken Token => _linkedSource.Token;

    public bool HasTimedOut => _timeoutSource.IsCancellationRequested;

    /// <summary>Returns a request body that counts as progress while the SDK reads it.</summary>
    public Stream CreateBodyStream(ArraySegment<byte> bytes) => new ProgressReportingStream(bytes, this);

    /// <summary>Copies the response to a request for a range into the buffer, and returns the length of the whole object.</summary>
    public async Task<long> ReadRangeResponseAsync(Stream body, string? contentRange, long offset, Memory<byte> buffer)
    {
        if (!ContentRangeHeaderValue.TryParse(contentRange, out ContentRangeHeaderValue? range) || range.From != offset || range.Length is null)
            throw new InvalidOperationException("The service did not return the requested range.");
        for (Memory<byte> remainingBuffer =
            buffer[..(int)Math.Min(buffer.Length, range.Length.Value - offset)]; !remainingBuffer.IsEmpty; RestartIdleTimeouts())
            remainingBuffer =
                remainingBuffer[await body.ReadAtLeastAsync(remainingBuffer, 1, throwOnEndOfStream: true, Token).ConfigureAwait(false)..];
        return range.Length.Value;
    }

    /// <summary>Restarts the timeout of this request, and that of its backup job.</summary>
    /// <param name="unconfirmedBytes">How many bytes were sent that the service may not have received yet.</param>
    public void RestartIdleTimeouts(long unconfirmedBytes = 0)
    {
        TimeSpan transitTime = TimeSpan.FromSeconds(Math.Min(unconfirmedBytes, NetworkBufferedBytesMax) / AssumedBytesPerSecondMin);
        lock (_lock)
        {
            // The HTTP client may still read the body after an early response has ended the request.
            if (_isDisposed)
                return;
#pragma warning disable RS0030 // The source has a TimeProvider.
            _timeoutSource.CancelAfter(IdleTimeMax + transitTime);
#pragma warning restore RS0030
        }
        _progressContext?.ReportProgress(transitTime);
    }

    public void Dispose()
    {
        lock (_lock)
            _isDisposed = true;
        _linkedSource.Dispose();
        _timeoutSource.Dispose();
    }

    private sealed class ProgressReportingStream(ArraySegment<byte> bytes, BucketRequest request)
        : MemoryStream(bytes.Array!, bytes.Offset, bytes.Count, writable: false)
    {
        // In a derived class, MemoryStream routes all other reads and copies to this overload.
        public override int Read(byte[] buffer, int offset, int count)
        {
            int bytesRead = base.Read(buffer, offset, count);
            request.RestartIdleTimeouts(unconfirmedBytes: Position);
            return bytesRead;
        }
    }
}
