using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Accepts the connections of one port, and routes each to a protocol based on its first bytes.</summary>
internal sealed class SharedPortListener(EndPoint address, ConnectionLimit connectionLimit)
{
    // The first byte of a TLS handshake.
    private const byte TlsHandshakeByte = 0x16;

    // Kestrel's default keep-alive timeout.
    private static readonly TimeSpan FirstBytesTimeout = TimeSpan.FromSeconds(130);

    private readonly Dictionary<ConnectionProtocol, PerProtocolConnectionListener> _listenersByProtocol = [];
    private IConnectionListener? _socketListener;
    private Task _acceptLoop = Task.CompletedTask;

    public EndPoint Address => _socketListener?.EndPoint ?? address;

    private static ReadOnlySpan<byte> Http2Preface => "PRI * HTTP/2.0"u8;

    public bool Serves(ConnectionProtocol protocol) => _listenersByProtocol.ContainsKey(protocol);

    /// <summary>Adds a protocol. Call it before the port is bound.</summary>
    public void AddProtocol(ConnectionProtocol protocol) => _listenersByProtocol.Add(protocol, new PerProtocolConnectionListener(this));

    /// <summary>Binds the port, unless that was done for another of its protocols.</summary>
    public async ValueTask<IConnectionListener> BindAsync(
        IConnectionListenerFactory socketTransport, ConnectionProtocol protocol, CancellationToken cancellationToken)
    {
        if (_socketListener is null)
        {
            _socketListener = await socketTransport.BindAsync(address, cancellationToken).ConfigureAwait(false);
            _acceptLoop = AcceptLoopAsync(_socketListener);
        }
        return _listenersByProtocol[protocol];
    }

    public async ValueTask UnbindAsync(CancellationToken cancellationToken)
    {
        await _socketListener!.UnbindAsync(cancellationToken).ConfigureAwait(false);
        await _acceptLoop.ConfigureAwait(false);
    }

    public ValueTask DisposeAsync() => _socketListener!.DisposeAsync();

    private async Task AcceptLoopAsync(IConnectionListener listener)
    {
        using CancellationTokenSource unbound = new();
        while (await listener.AcceptAsync().ConfigureAwait(false) is { } connection)
        {
            ClientKeepaliveConfigurator.Enable(connection);
            ConnectionContext? evictedConnection = connectionLimit.AddAndPickConnectionToClose(connection, this);
            _ = RouteByProtocolAsync(connection, unbound.Token);
            // This closes the socket immediately. The connection's RouteByProtocolAsync then disposes of it.
            evictedConnection?.Abort();
        }
        // Kestrel does not know the connections that have sent nothing. A client would keep them in its pool, and fail on their first use.
        await unbound.CancelAsync().ConfigureAwait(false);
        foreach (PerProtocolConnectionListener protocolListener in _listenersByProtocol.Values)
            protocolListener.CompleteAcceptQueue();
    }

    // Runs concurrently with the accept loop, so a client that sends nothing blocks no other client.
    private async Task RouteByProtocolAsync(ConnectionContext connection, CancellationToken unbound)
    {
        try
        {
            using CancellationTokenSource timeout = new(FirstBytesTimeout, TimeProvider.System);
            using CancellationTokenRegistration registration = unbound.Register(timeout.Cancel);
            ConnectionProtocol protocol = await DetectProtocolAsync(connection.Transport.Input, timeout.Token).ConfigureAwait(false);
            connectionLimit.MarkFirstBytesReceived(connection);
            // If the port does not serve the client's protocol, another protocol's handler rejects the client.
            PerProtocolConnectionListener listener = _listenersByProtocol.GetValueOrDefault(protocol)
                ?? _listenersByProtocol[protocol == ConnectionProtocol.Tls ? ConnectionProtocol.Http1 : ConnectionProtocol.Tls];
            await listener.EnqueueAsync(connection, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or ChannelClosedException)
        {
            connection.Abort();
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    // Peeks at the first bytes without consuming them.
    private static async ValueTask<ConnectionProtocol> DetectProtocolAsync(PipeReader input, CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult readResult = await input.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = readResult.Buffer;
            byte[] firstBytes = buffer.Slice(0, Math.Min(buffer.Length, Http2Preface.Length)).ToArray();
            bool isProtocolKnown = !Http2Preface.StartsWith(firstBytes) || firstBytes.Length == Http2Preface.Length || readResult.IsCompleted;
            input.AdvanceTo(buffer.Start, isProtocolKnown ? buffer.Start : buffer.End);
            if (isProtocolKnown)
                return firstBytes is [TlsHandshakeByte, ..]
                    ? ConnectionProtocol.Tls
                    : Http2Preface.SequenceEqual(firstBytes) ? ConnectionProtocol.Http2 : ConnectionProtocol.Http1;
        }
    }
}
