using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Threading.Channels;
using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv.Hosting.HttpPort;

/// <summary>A member's connections over HTTP: it dials the ports of the others, and is handed what arrives at its application's port.</summary>
/// <param name="options">The store's, which are complete only after this was made.</param>
/// <param name="bound">Waits until the application listens, and says where.</param>
[SuppressMessage("Usage", "CA2213", Justification = "The source has no timer, and requests that come late ask for its token.")]
internal sealed class HttpConnections(RaftKvOptions options, Func<CancellationToken, Task<IPEndPoint[]>> bound) : IConnectionProvider, IDisposable
{
    private const int BacklogMax = 128;

    private readonly CancellationTokenSource _closed = new();

    // While the store is not open nobody accepts. When it is full the oldest is closed, whose member has given up long ago.
    private readonly Channel<MemberConnection> _backlog = Channel.CreateBounded<MemberConnection>(
        new BoundedChannelOptions(BacklogMax) { FullMode = BoundedChannelFullMode.DropOldest }, static dropped => dropped.Stream.Dispose());

    private HttpDialer? _dialer;

    public string ClusterId => options.ClusterId ?? new KeyValueStoreOptions().ClusterId;

    public bool IsClosed => _closed.IsCancellationRequested;

    public static IPEndPoint At(IPAddress address, int port) => new(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, port);

    public ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) =>
        DialAsync(address, static () => { }, cancellationToken);

    public async ValueTask<MemberConnection> DialAsync(EndPoint address, Action accepted, CancellationToken cancellationToken)
    {
        // Answers come on connections that the others dial, so there is no use in speaking earlier.
        IPEndPoint[] places = await bound(cancellationToken).ConfigureAwait(false);
        _dialer ??= new HttpDialer(ClusterId);
        (Stream stream, IPAddress local) = await _dialer.DialAsync(address, accepted, cancellationToken).ConfigureAwait(false);
        return new MemberConnection(stream) { OwnAddress = places is [] ? null : OwnAddress(places, address, local) };
    }

    public ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) => _backlog.Reader.ReadAsync(cancellationToken);

    /// <summary>Lends a request's stream to the member; completes when that no longer uses it.</summary>
    public async Task ServeAsync(Stream stream, EndPoint? remote, EndPoint? own)
    {
        TaskCompletionSource released = new(TaskCreationOptions.RunContinuationsAsynchronously);
        HttpTunnel tunnel = new(stream, released.SetResult);
        using CancellationTokenRegistration closing = _closed.Token.Register(tunnel.Dispose);
        _backlog.Writer.TryWrite(new MemberConnection(tunnel) { RemoteAddress = remote, OwnAddress = own });
        await released.Task.ConfigureAwait(false);
    }

    /// <summary>The store has stopped: ends the requests that it has not ended itself.</summary>
    public void Dispose() => _closed.Cancel();

    // The system chooses the local address of a connection, and the server need not listen there.
    private IPEndPoint OwnAddress(IPEndPoint[] places, EndPoint dialed, IPAddress local)
    {
        IPEndPoint own = At(local, ChoosePort([.. places.Select(static place => place.Port)], dialed));
        IPEndPoint[] atPort = [.. places.Where(place => place.Port == own.Port)];
        return atPort.Any(place => place.Equals(own) || place.Address.Equals(IPAddress.Any) || place.Address.Equals(IPAddress.IPv6Any))
            ? own
            : atPort.OrderBy(place => IPAddress.IsLoopback(place.Address) != IPAddress.IsLoopback(own.Address))
                .ThenBy(place => place.AddressFamily != own.AddressFamily).First();
    }

    // Of an application with several ports, the one at which the replicas look for each other.
    private int ChoosePort(int[] ports, EndPoint dialed) => (options.Peers ?? "").Split([',', ';'], StringSplitOptions.TrimEntries)
        .Select(static entry => MemberEndPoint.TryParse(entry, out EndPoint? listed) ? listed : null).Append(dialed)
        .Select(static address => (address as IPEndPoint)?.Port ?? (address as DnsEndPoint)?.Port ?? 0)
        .FirstOrDefault(ports.Contains, ports[0]);
}
