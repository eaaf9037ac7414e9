using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Telemetry;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Connections;

/// <summary>One endpoint, and whether it is worth asking.</summary>
/// <remarks>
/// A new connection carries a question that changes nothing before it carries a request. So a server that cannot be reached, stands still, or
/// refuses the certificate leaves no write in doubt.
/// </remarks>
internal sealed class Connection : IDisposable
{
    private static readonly TimeSpan RestMin = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RestMax = TimeSpan.FromSeconds(15);

    private readonly ILogger _log;
    private readonly GrpcChannel _channel;
    private readonly HttpClient _http;
    private readonly ClientTls? _tls;
    private readonly Uri _probeAddress;
    private readonly TimeSpan _probeTime;
    private readonly TimeSpan _silenceMax;
    private readonly Lock _lock = new();

    // Ends with why the server did not answer, or null. Forgotten when a connection closes or a request finds no answer.
    private volatile Task<Exception?>? _probe;
    private volatile bool _isDisposed;
    private long _restsSince;
    private long _restTicks;

    public Connection(Uri address, RaftKvClientOptions options, ILogger log)
    {
        _log = log;
        Address = address.GetLeftPart(UriPartial.Authority);
        _probeAddress = new Uri(address, "/grpc.health.v1.Health/Check");
        _tls = address.Scheme == Uri.UriSchemeHttps ? new ClientTls(options) : null;
        _probeTime = options.RequestTimeout;
        _silenceMax = options.KeepAliveInterval / 2;
        SocketsHttpHandler handler = new()
        {
            ConnectCallback = ConnectAsync,
            ConnectTimeout = options.ConnectTimeout,
            EnableMultipleHttp2Connections = true,
            KeepAlivePingDelay = options.KeepAliveInterval,
            KeepAlivePingTimeout = options.KeepAliveInterval,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
            UseProxy = false,
        };
        _http = new HttpClient(new SizeRefusals(handler)) { Timeout = Timeout.InfiniteTimeSpan };
        _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            // Given a handler, the channel would connect by itself, and rest for up to two minutes after a failure.
            HttpClient = _http,
            MaxReceiveMessageSize = options.AnswerBytesMax,
            MaxSendMessageSize = null,
        });
        Keys = new KV.KVClient(_channel);
        Writes = new Writes.WritesClient(_channel);
        Leases = new Lease.LeaseClient(_channel);
        Watches = new Etcd.Wire.Watch.WatchClient(_channel);
        Users = new Auth.AuthClient(_channel);
        Members = new Cluster.ClusterClient(_channel);
        Maintenance = new Etcd.Wire.Maintenance.MaintenanceClient(_channel);
        Facts = new Facts.FactsClient(_channel);
    }

    public string Address { get; }

    public KV.KVClient Keys { get; }

    public Writes.WritesClient Writes { get; }

    public Lease.LeaseClient Leases { get; }

    public Etcd.Wire.Watch.WatchClient Watches { get; }

    public Auth.AuthClient Users { get; }

    public Cluster.ClusterClient Members { get; }

    public Etcd.Wire.Maintenance.MaintenanceClient Maintenance { get; }

    public Facts.FactsClient Facts { get; }

    /// <summary>Whether it failed a short while ago: others are asked first.</summary>
    public bool IsResting => Volatile.Read(ref _restTicks) is > 0 and var ticks
        && TimeProvider.System.GetElapsedTime(Volatile.Read(ref _restsSince)).Ticks < ticks;

    /// <summary>Whether the server has answered on the connection that stands.</summary>
    public bool IsReached => _probe is { IsCompletedSuccessfully: true, Result: null };

    /// <summary>Finds out whether the server is there, while nobody waits for that.</summary>
    public void ProbeAside() => _ = Probe();

    /// <summary>Returns once the server has answered.</summary>
    /// <exception cref="RpcException">It has not, in this time.</exception>
    public async Task ReachAsync(TimeSpan patience, CancellationToken cancellationToken)
    {
        Exception? failure;
        try
        {
            failure = await Probe().WaitAsync(patience, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            failure = NoAnswer();
        }
        if (failure is not null)
            throw new RpcException(new Status(StatusCode.Unavailable, failure.Message, failure));
    }

    /// <summary>It has answered.</summary>
    public void Wake()
    {
        if (Volatile.Read(ref _restTicks) != 0 && Interlocked.Exchange(ref _restTicks, 0) != 0)
            ClientLog.Answers(_log, Address);
    }

    /// <summary>It did not answer; each time it rests longer.</summary>
    public void Rest(string reason)
    {
        Doubt();
        // Many requests meet one failure.
        if (IsResting)
            return;
        long before = Volatile.Read(ref _restTicks);
        Volatile.Write(ref _restsSince, TimeProvider.System.GetTimestamp());
        if (Interlocked.Exchange(ref _restTicks, Math.Clamp(2 * before, RestMin.Ticks, RestMax.Ticks)) == 0)
            ClientLog.Rests(_log, Address, reason);
    }

    public void Dispose()
    {
        _isDisposed = true;
        _channel.Dispose();
        _http.Dispose();
    }

    private static HttpRequestException NoAnswer() => new(HttpRequestError.ConnectionError, "There was no response in time.");

    private void Doubt()
    {
        lock (_lock)
        {
            if (_probe is { IsCompleted: true })
                _probe = null;
        }
    }

    private Task<Exception?> Probe()
    {
        lock (_lock)
            return _probe is { } probe && (!probe.IsCompleted || IsReached) ? probe : _probe = Task.Run(ProbeAsync);
    }

    // Any answer will do, also that the server does not know the question.
    private async Task<Exception?> ProbeAsync()
    {
        // A message of gRPC without content.
        using HttpRequestMessage request = new(HttpMethod.Post, _probeAddress)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(new byte[5]) { Headers = { ContentType = new MediaTypeHeaderValue("application/grpc") } },
            Headers = { TE = { new TransferCodingWithQualityHeaderValue("trailers") } },
        };
        using CancellationTokenSource patience = new(_probeTime);
        try
        {
            using HttpResponseMessage response = await _http.SendAsync(request, patience.Token).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            Exception failure = e is OperationCanceledException ? NoAnswer()
                : new HttpRequestException(HttpRequestError.ConnectionError, e.Message, e.InnerException ?? e);
            if (!_isDisposed)
                Rest(failure.GetBaseException().Message);
            return failure;
        }
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        DnsEndPoint place = context.DnsEndPoint;
        IPAddress[] addresses = IPAddress.TryParse(place.Host, out IPAddress? address)
            ? [address]
            : await Dns.GetHostAddressesAsync(place.Host, cancellationToken).ConfigureAwait(false);
        Socket socket = await Dialer.DialAsync(addresses, place.Port, cancellationToken).ConfigureAwait(false);
        TcpKeepalive.Enable(socket, _silenceMax);
        WatchedStream plain = new(socket, Doubt);
        // The handler would secure all connections alike, with what the files held at first.
        return _tls is null ? plain : await _tls.SecureAsync(plain, _probeAddress.IdnHost, cancellationToken).ConfigureAwait(false);
    }

    private sealed class WatchedStream(Socket socket, Action closed) : NetworkStream(socket, ownsSocket: true)
    {
        protected override void Dispose(bool disposing)
        {
            if (disposing)
                closed();
            base.Dispose(disposing);
        }
    }
}
