namespace RaftKv.Client.Connections;

/// <summary>An HTTP handler whose connections can be retired, which <see cref="SocketsHttpHandler"/> does not offer.</summary>
internal sealed class ReconnectingHttpHandler(Func<SocketsHttpHandler> createHandler) : HttpMessageHandler
{
    private readonly Lock _lock = new();
    private volatile HttpMessageInvoker _current = new(createHandler());
    private bool _isDisposed;

    /// <summary>Sends later requests over new connections. The old ones close when their requests have ended.</summary>
    public void Reconnect()
    {
        HttpMessageInvoker retired;
        lock (_lock)
        {
            if (_isDisposed)
                return;
            (retired, _current) = (_current, new HttpMessageInvoker(createHandler()));
        }
        retired.Dispose();
    }

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        while (true)
        {
            HttpMessageInvoker invoker = _current;
            try
            {
                return invoker.SendAsync(request, cancellationToken);
            }
            catch (ObjectDisposedException) when (invoker != _current)
            {
                // The handler was retired before it took the request, so nothing was sent.
            }
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            lock (_lock)
                _isDisposed = true;
            _current.Dispose();
        }
        base.Dispose(disposing);
    }
}
