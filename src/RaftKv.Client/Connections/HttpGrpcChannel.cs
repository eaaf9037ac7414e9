using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftKv.Client.Connections;

/// <summary>The channel to a real server: gRPC over HTTP/2, with or without TLS.</summary>
internal sealed class HttpGrpcChannel : IGrpcChannel
{
    private readonly GrpcChannel _channel;
    private readonly GrpcChannel _pageChannel;
    private readonly HttpClient _http;
    private readonly ReconnectingHttpHandler _handler;
    private readonly ClientTlsHandshaker? _tlsHandshaker;
    private readonly Uri _probeAddress;
    private readonly TimeSpan _tcpKeepAliveTimeout;
    private readonly Action _onConnectionClosed;

    public HttpGrpcChannel(Uri address, RaftKvClientOptions options, Action onClosed)
    {
        _onConnectionClosed = onClosed;
        _probeAddress = new Uri(address, "/grpc.health.v1.Health/Check");
        _tlsHandshaker = address.Scheme == Uri.UriSchemeHttps ? new ClientTlsHandshaker(options) : null;
        _tcpKeepAliveTimeout = options.KeepAliveInterval / 2;
        _handler = new ReconnectingHttpHandler(() => new SocketsHttpHandler
        {
            ConnectCallback = ConnectAsync,
            ConnectTimeout = options.ConnectTimeout,
            EnableMultipleHttp2Connections = true,
            KeepAlivePingDelay = options.KeepAliveInterval,
            KeepAlivePingTimeout = options.KeepAliveInterval,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            PooledConnectionIdleTimeout = Timeout.InfiniteTimeSpan,
            UseProxy = false,
        });
        _http = new HttpClient(new MessageSizeErrorRewriter(new TimeoutHeaderRewriter(_handler))) { Timeout = Timeout.InfiniteTimeSpan };
        if (options.OperatorOsAccount is { } account)
            _http.DefaultRequestHeaders.Add(Audit.AuditEntry.CliOsAccountHeaderName, Uri.EscapeDataString(account));
        if (options.CommandNameForAudit is { } command)
            _http.DefaultRequestHeaders.Add(Audit.AuditEntry.CliCommandHeaderName, command);
        _channel = OpenChannel(options.AnswerBytesMax);
        Invoker = _channel.CreateCallInvoker();
        // gRPC limits the size of responses only for a whole channel. Both channels use the same connection.
        _pageChannel = OpenChannel(Math.Min(options.AnswerBytesMax, IGrpcChannel.PageBytesMax));
        PageInvoker = _pageChannel.CreateCallInvoker();

        GrpcChannel OpenChannel(int responseBytesMax) => GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            // Pass an HttpClient. With a handler, the channel would manage connections itself, and back off for up to two minutes after a failure.
            HttpClient = _http,
            MaxReceiveMessageSize = responseBytesMax,
            MaxSendMessageSize = null,
        });
    }

    public CallInvoker Invoker { get; }

    public CallInvoker PageInvoker { get; }

    public bool HasReportedAuth { get; private set; }

    public async Task ProbeAsync(CancellationToken cancellationToken)
    {
        // The body is an empty gRPC message.
        using HttpRequestMessage request = new(HttpMethod.Post, _probeAddress)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(new byte[5]) { Headers = { ContentType = new MediaTypeHeaderValue("application/grpc") } },
            Headers = { TE = { new TransferCodingWithQualityHeaderValue("trailers") } },
        };
        using HttpResponseMessage response = await _http.SendAsync(request, cancellationToken).ConfigureAwait(false);
        HasReportedAuth = response.Headers.Contains(IGrpcChannel.AuthHeaderName);
    }

    public void Reconnect() => _handler.Reconnect();

    public void Dispose()
    {
        _channel.Dispose();
        _pageChannel.Dispose();
        _http.Dispose();
        _handler.Dispose();
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        DnsEndPoint endPoint = context.DnsEndPoint;
        IPAddress[] addresses = IPAddress.TryParse(endPoint.Host, out IPAddress? address)
            ? [address]
            : await Dns.GetHostAddressesAsync(endPoint.Host, cancellationToken).ConfigureAwait(false);
        Socket socket = await ParallelSocketDialer.DialAsync(addresses, endPoint.Port, cancellationToken).ConfigureAwait(false);
        TcpKeepaliveConfigurator.Enable(socket, _tcpKeepAliveTimeout);
        CloseNotifyingStream plainStream = new(socket, _onConnectionClosed);
        // Set up TLS here and not in the handler, which would keep using the certificates that it loaded at startup.
        return _tlsHandshaker is null
            ? plainStream
            : await _tlsHandshaker.HandshakeAsync(plainStream, _probeAddress.IdnHost, cancellationToken).ConfigureAwait(false);
    }

    private sealed class CloseNotifyingStream(Socket socket, Action onClosed) : NetworkStream(socket, ownsSocket: true)
    {
        protected override void Dispose(bool disposing)
        {
            if (disposing)
                onClosed();
            base.Dispose(disposing);
        }
    }
}
