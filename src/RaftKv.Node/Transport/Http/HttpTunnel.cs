using System.Diagnostics.CodeAnalysis;

namespace RaftKv;

/// <summary>
/// One end of an HTTP request that was upgraded to a duplex stream. The request is released only after the tunnel is disposed of and all calls have
/// finished, because a server reuses the request's objects for the next request.
/// </summary>
[SuppressMessage("Usage", "CA2213", Justification = "The source has no timer, and calls under way hold its token.")]
internal sealed class HttpTunnel(Stream inner, Action onReleased) : Stream
{
    /// <summary>The URL path for connections between members.</summary>
    public const string UrlPath = "/raftkv-peer";

    /// <summary>The protocol name in the upgrade request.</summary>
    public const string UpgradeProtocolName = "raftkv";

    /// <summary>The header that names the cluster, for applications with several stores.</summary>
    public const string ClusterHeader = "RaftKv-Cluster";

    private readonly CancellationTokenSource _closeCancellation = new();
    private readonly Lock _lock = new();
    private int _activeIoOperationCount;
    private bool _isClosed;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        using IoOperationScope ioScope = BeginIoOperation(cancellationToken);
        try
        {
            return await inner.ReadAsync(buffer, _closeCancellation.Token).ConfigureAwait(false);
        }
        catch (IOException)
        {
            // In HTTP/2, a peer that closes resets the stream. Treating that as the end is safe, because truncated frames are detected.
            return 0;
        }
    }

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        using IoOperationScope ioScope = BeginIoOperation(cancellationToken);
        await inner.WriteAsync(buffer, _closeCancellation.Token).ConfigureAwait(false);
    }

    public override async Task FlushAsync(CancellationToken cancellationToken)
    {
        using IoOperationScope ioScope = BeginIoOperation(cancellationToken);
        await inner.FlushAsync(_closeCancellation.Token).ConfigureAwait(false);
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush() => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        lock (_lock)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            _activeIoOperationCount++;
        }
        _closeCancellation.Cancel();
        EndIoOperation();
    }

    // It is unknown how much a cancelled call has transferred, so cancellation closes the tunnel.
    private IoOperationScope BeginIoOperation(CancellationToken token)
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            _activeIoOperationCount++;
        }
        return new IoOperationScope(this, token.UnsafeRegister(static tunnel => ((HttpTunnel)tunnel!).Dispose(), this));
    }

    private void EndIoOperation()
    {
        lock (_lock)
        {
            if (--_activeIoOperationCount > 0 || !_isClosed)
                return;
        }
        onReleased();
    }

    private readonly struct IoOperationScope(HttpTunnel tunnel, CancellationTokenRegistration cancelRegistration) : IDisposable
    {
        public void Dispose()
        {
            cancelRegistration.Unregister();
            tunnel.EndIoOperation();
        }
    }
}
