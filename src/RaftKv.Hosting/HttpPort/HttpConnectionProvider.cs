using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Threading.Channels;
using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv.Hosting.HttpPort;

/// <summary>
/// Provides a member's connections over HTTP. It dials the other members' ports, and accepts the connections that arrive at the application's port.
/// </summary>
/// <param name="getOptions">Returns the options. They are still being configured when this object is created, so read them lazily.</param>
/// <param name="getBoundAddresses">Waits until the application is listening, and returns its addresses.</param>
[SuppressMessage("Usage", "CA2213", Justification = "The source has no timer, and requests that come late ask for its token.")]
internal sealed class HttpConnectionProvider(Func<RaftKvOptions> getOptions, Func<CancellationToken, Task<IPEndPoint[]>> getBoundAddresses)
    : IConnectionProvider, IDisposable
{
    private const int BacklogMax = 128;

    private readonly CancellationTokenSource _closedSource = new();

    // Connections queue here while the member is not open. When the queue is full, the oldest is closed, because its sender has long timed out.
    private readonly Channel<MemberConnection> _acceptBacklog = Channel.CreateBounded<MemberConnection>(
        new BoundedChannelOptions(BacklogMax) { FullMode = BoundedChannelFullMode.DropOldest }, static dropped => dropped.Stream.Dispose());

    private HttpTunnelDialer? _dialer;

    public string ClusterId => Options.ClusterId ?? new KeyValueStoreOptions().ClusterId;

    public bool IsClosed => _closedSource.IsCancellationRequested;

    private RaftKvOptions Options => field ??= getOptions();

    public static IPEndPoint ToEndPoint(IPAddress address, int port) => new(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address, port);

    public ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) =>
        DialAsync(address, static () => { }, cancellationToken);

    public async ValueTask<MemberConnection> DialAsync(EndPoint address, Action accepted, CancellationToken cancellationToken)
    {
        // Wait until this application listens. Responses arrive on connections that the other members dial, so sending earlier is useless.
        IPEndPoint[] boundAddresses = await getBoundAddresses(cancellationToken).ConfigureAwait(false);
        _dialer ??= new HttpTunnelDialer(ClusterId);
        (Stream stream, IPAddress localAddress) = await _dialer.DialAsync(address, accepted, cancellationToken).ConfigureAwait(false);
        return new MemberConnection(stream)
        {
            OwnAddress = boundAddresses is [] ? null : ChooseAdvertisedAddress(boundAddresses, address, localAddress),
        };
    }

    public ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) => _acceptBacklog.Reader.ReadAsync(cancellationToken);

    /// <summary>Hands a request's stream to the member. Completes when the member has released the stream.</summary>
    public async Task ServeAsync(Stream stream, EndPoint? remoteEndPoint, EndPoint? localEndPoint)
    {
        TaskCompletionSource connectionReleased = new(TaskCreationOptions.RunContinuationsAsynchronously);
        HttpTunnel tunnel = new(stream, connectionReleased.SetResult);
        using CancellationTokenRegistration closeRegistration = _closedSource.Token.Register(tunnel.Dispose);
        _acceptBacklog.Writer.TryWrite(new MemberConnection(tunnel) { RemoteAddress = remoteEndPoint, OwnAddress = localEndPoint });
        await connectionReleased.Task.ConfigureAwait(false);
    }

    /// <summary>Called when the member has stopped. Ends the requests whose streams are still open.</summary>
    public void Dispose() => _closedSource.Cancel();

    // Chooses the address to advertise. The OS picks a connection's local address, and the server may not be listening on that one.
    private IPEndPoint ChooseAdvertisedAddress(IPEndPoint[] boundAddresses, EndPoint dialedAddress, IPAddress localAddress)
    {
        IPEndPoint localEndPoint = ToEndPoint(
            localAddress, ChooseAdvertisedPort([.. boundAddresses.Select(static boundAddress => boundAddress.Port)], dialedAddress));
        IPEndPoint[] addressesOnPort = [.. boundAddresses.Where(boundAddress => boundAddress.Port == localEndPoint.Port)];
        return addressesOnPort.Any(
            boundAddress =>
                boundAddress.Equals(localEndPoint) || boundAddress.Address.Equals(IPAddress.Any) || boundAddress.Address.Equals(IPAddress.IPv6Any))
            ? localEndPoint
            : addressesOnPort.OrderBy(boundAddress => IPAddress.IsLoopback(boundAddress.Address) != IPAddress.IsLoopback(localEndPoint.Address))
                .ThenBy(boundAddress => boundAddress.AddressFamily != localEndPoint.AddressFamily).First();
    }

    // If the application has several ports, prefers the one that is listed in Peers, and then the one that was dialed.
    private int ChooseAdvertisedPort(int[] ports, EndPoint dialedAddress) => (Options.Peers ?? "").Split([',', ';'], StringSplitOptions.TrimEntries)
        .Select(static entry => MemberEndPoint.TryParse(entry, out EndPoint? listedAddress) ? listedAddress : null).Append(dialedAddress)
        .Select(static address => (address as IPEndPoint)?.Port ?? (address as DnsEndPoint)?.Port ?? 0)
        .FirstOrDefault(ports.Contains, ports[0]);
}
