using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Gives Kestrel the connections of one protocol on a shared port.</summary>
internal sealed class PerProtocolConnectionListener(SharedPortListener portListener) : IConnectionListener
{
    private const int PendingConnectionsMax = 512;

    // When the queue is full, SharedPortListener waits before it adds more connections. Kestrel drains the queue as fast as it can.
    private readonly Channel<ConnectionContext> _pendingConnections = Channel.CreateBounded<ConnectionContext>(PendingConnectionsMax);

    public EndPoint EndPoint => portListener.Address;

    public ValueTask EnqueueAsync(ConnectionContext connection, CancellationToken cancellationToken) =>
        _pendingConnections.Writer.WriteAsync(connection, cancellationToken);

    public void CompleteAcceptQueue() => _pendingConnections.Writer.TryComplete();

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (await _pendingConnections.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (_pendingConnections.Reader.TryRead(out ConnectionContext? connection))
                return connection;
        }
        return null;
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => portListener.UnbindAsync(cancellationToken);

    public ValueTask DisposeAsync() => portListener.DisposeAsync();
}
