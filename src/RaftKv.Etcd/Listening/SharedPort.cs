using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Accepts the connections of one port, and routes each to a protocol based on its first bytes.</summary>
internal sealed class SharedPort(EndPoint address, ConnectionLimit limit)
{
    // The first byte of a TLS handshake.
    private const byte Handshake = 0x16;

    // Kestrel's default keep-alive timeout.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(130);

    private readonly Dictionary<PortProtocol, ProtocolListener> _protocols = [];
    private IConnectionListener? _listener;
    private Task _accepting = Task.CompletedTask;

    public EndPoint Address => _listener?.EndPoint ?? address;

    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0"u8;

    public bool Serves(PortProtocol protocol) => _protocols.ContainsKey(protocol);

    /// <summary>Adds a protocol. Call it before the port is bound.</summary>
    public void Add(PortProtocol protocol) => _protocols.Add(protocol, new ProtocolListener(this));

    /// <summary>Binds the port, unless that was done for another of its protocols.</summary>
    public async ValueTask<IConnectionListener> BindAsync(
        IConnectionListenerFactory sockets, PortProtocol protocol, CancellationToken cancellationToken)
    {
        if (_listener is null)
        {
            _listener = await sockets.BindAsync(address, cancellationToken).ConfigureAwait(false);
            _accepting = AcceptAsync(_listener);
        }
        return _protocols[protocol];
    }

    public async ValueTask UnbindAsync(CancellationToken cancellationToken)
    {
        await _listener!.UnbindAsync(cancellationToken).ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
    }

    public ValueTask DisposeAsync() => _listener!.DisposeAsync();

    private async Task AcceptAsync(IConnectionListener listener)
    {
        while (await listener.AcceptAsync().ConfigureAwait(false) is { } connection)
        {
            ConnectionContext? surplus = limit.Admit(connection, this);
            _ = SortAsync(connection);
            // This closes the socket immediately. The connection's SortAsync then disposes of it.
            surplus?.Abort();
        }
        foreach (ProtocolListener protocol in _protocols.Values)
            protocol.Complete();
    }

    // Runs concurrently with the accept loop, so a client that sends nothing blocks no other client.
    private async Task SortAsync(ConnectionContext connection)
    {
        try
        {
            using CancellationTokenSource patience = new(Patience, TimeProvider.System);
            PortProtocol spoken = await ReadProtocolAsync(connection.Transport.Input, patience.Token).ConfigureAwait(false);
            limit.Heard(connection);
            // If the port does not serve the client's protocol, another protocol's handler rejects the client.
            ProtocolListener served = _protocols.GetValueOrDefault(spoken)
                ?? _protocols[spoken == PortProtocol.Tls ? PortProtocol.Http1 : PortProtocol.Tls];
            await served.HandOverAsync(connection, patience.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or ChannelClosedException)
        {
            connection.Abort();
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    // Peeks at the first bytes without consuming them.
    private static async ValueTask<PortProtocol> ReadProtocolAsync(PipeReader input, CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult read = await input.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> seen = read.Buffer;
            byte[] first = seen.Slice(0, Math.Min(seen.Length, Preface.Length)).ToArray();
            bool isDecided = !Preface.StartsWith(first) || first.Length == Preface.Length || read.IsCompleted;
            input.AdvanceTo(seen.Start, isDecided ? seen.Start : seen.End);
            if (isDecided)
                return first is [Handshake, ..] ? PortProtocol.Tls : Preface.SequenceEqual(first) ? PortProtocol.Http2 : PortProtocol.Http1;
        }
    }
}
