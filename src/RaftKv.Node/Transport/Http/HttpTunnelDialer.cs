using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Node.Transport;

namespace RaftKv;

/// <summary>Opens a duplex stream to a member through its application's HTTP port. The protocol is in docs/internals/wire.md.</summary>
/// <remarks>
/// An address does not show whether its port uses TLS, or only HTTP/2. So each combination is tried, and the one that worked is remembered.
/// </remarks>
internal sealed class HttpTunnelDialer(string clusterId)
{
    private const int CachedAddressesMax = 256;

    private static readonly HttpSchemeAndVersion[] SchemesAndVersionsToTry =
    [
        new(Uri.UriSchemeHttp, HttpVersion.Version11), new(Uri.UriSchemeHttps, HttpVersion.Version11),
        new(Uri.UriSchemeHttp, HttpVersion.Version20), new(Uri.UriSchemeHttps, HttpVersion.Version20),
    ];

    private readonly ConcurrentDictionary<EndPoint, HttpSchemeAndVersion> _workingProtocolByAddress = [];

    /// <returns>The stream, and the address of this machine that it uses.</returns>
    /// <exception cref="SocketException">The port cannot be reached.</exception>
    /// <exception cref="IOException">No member is reachable through the port.</exception>
    public async Task<(Stream Stream, IPAddress Local)> DialAsync(EndPoint address, Action? onAccepted, CancellationToken token)
    {
        HttpSchemeAndVersion? cachedProtocol = _workingProtocolByAddress.GetValueOrDefault(address);
        foreach (HttpSchemeAndVersion protocol in SchemesAndVersionsToTry.OrderBy(protocol => protocol != cachedProtocol))
        {
            if (await TryDialAsync(address, protocol, onAccepted, token).ConfigureAwait(false) is not { } openedTunnel)
                continue;
            if (_workingProtocolByAddress.Count >= CachedAddressesMax)
                _workingProtocolByAddress.Clear();
            _workingProtocolByAddress[address] = protocol;
            return openedTunnel;
        }
        throw new IOException(
            "HTTP and HTTPS requests to its port both failed; check the port number, and whether the port requires a client certificate");
    }

    // Returns null if the port does not support this combination. Each stream has its own socket, so a dead socket is never reused.
    private async Task<(Stream, IPAddress)?> TryDialAsync(
        EndPoint address, HttpSchemeAndVersion protocol, Action? onAccepted, CancellationToken token)
    {
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        HttpMessageInvoker client = CreateClient(socket);
        HttpResponseMessage? response = null;
        HttpTunnel? tunnel = null;
        try
        {
            LoopbackConnectTuning.Apply(socket, address);
            await socket.ConnectAsync(address, token).ConfigureAwait(false);
            onAccepted?.Invoke();
            IPAddress localIp = ((IPEndPoint)socket.LocalEndPoint!).Address;
            using HttpRequestMessage request = CreateRequest(address, protocol);
            response = await client.SendAsync(request, token).ConfigureAwait(false);
            // Kestrel responds with 400 to HTTP/1.1 on an HTTP/2 port, and other servers to plain HTTP on a TLS port.
            if (response.StatusCode == HttpStatusCode.BadRequest)
                return null;
            if (response.StatusCode != (protocol.Version == HttpVersion.Version11 ? HttpStatusCode.SwitchingProtocols : HttpStatusCode.OK))
                throw new IOException(Describe(response.StatusCode));
            tunnel = new HttpTunnel(await response.Content.ReadAsStreamAsync(token).ConfigureAwait(false), DisposeConnection);
            return (tunnel, localIp);
        }
        catch (Exception e) when (e is HttpRequestException or HttpIOException)
        {
            // HttpIOException arrives unwrapped when a TLS port closes while the client waits for the HTTP/2 settings.
            return null;
        }
        finally
        {
            if (tunnel is null)
                DisposeConnection();
        }

        void DisposeConnection()
        {
            response?.Dispose();
            client.Dispose();
            socket.Dispose();
        }
    }

    [SuppressMessage("Security", "CA5359", Justification = "Members authenticate each other within the stream, by TLS of their own.")]
    private static HttpMessageInvoker CreateClient(Socket socket)
    {
        int connectCount = 0;
        return new HttpMessageInvoker(new SocketsHttpHandler
        {
            ConnectCallback = (_, _) => Interlocked.Increment(ref connectCount) == 1
                ? ValueTask.FromResult<Stream>(new NetworkStream(socket))
                : throw new IOException("The connection was closed."),
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            // Accept any certificate, because the port's certificate names the application and not the address of one replica.
            SslOptions = { RemoteCertificateValidationCallback = static (_, _, _, _) => true },
        });
    }

    private HttpRequestMessage CreateRequest(EndPoint address, HttpSchemeAndVersion protocol)
    {
        bool usesUpgrade = protocol.Version == HttpVersion.Version11;
        string url = $"{protocol.Scheme}://{MemberEndPoint.Format(address)}{HttpTunnel.UrlPath}";
        HttpRequestMessage request = new(usesUpgrade ? HttpMethod.Get : HttpMethod.Connect, url)
        {
            Version = protocol.Version,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        request.Headers.TryAddWithoutValidation(HttpTunnel.ClusterHeader, clusterId);
        if (usesUpgrade)
        {
            request.Headers.Connection.Add("Upgrade");
            request.Headers.Upgrade.ParseAdd(HttpTunnel.UpgradeProtocolName);
        }
        else
        {
            request.Headers.Protocol = HttpTunnel.UpgradeProtocolName;
        }
        return request;
    }

    private static string Describe(HttpStatusCode status) => status == HttpStatusCode.ServiceUnavailable
        ? "its application runs, but its store has stopped"
        : $"its port responds to {HttpTunnel.UrlPath} with HTTP status {(int)status}: that application must call UseHttpPort";

    private sealed record HttpSchemeAndVersion(string Scheme, Version Version);
}
