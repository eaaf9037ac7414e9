using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.Etcd.Listening;
using RaftKv.Node.Transport;

namespace RaftKv.Cli;

/// <summary>
/// Opens the client ports, and restricts each to its kind of traffic. This matters because metrics ports often have no TLS and are open to anyone.
/// </summary>
internal sealed class ClientPortBinder(ServerSettings settings, EtcdTls? tls)
{
    private static readonly PathString[] MonitoringPaths = ["/metrics", "/health", "/livez", "/readyz"];

    // Empty if any host name is allowed.
    private readonly string[] _allowedHosts = settings.ListedHosts.Contains("*") ? [] : settings.ListedHosts;

    /// <summary>Whether a port serves the API to clients without a certificate.</summary>
    public bool HasOpenPort => settings.ClientListenAddresses.Any(
        address => address.TrafficKind != ClientListenAddress.MetricsTraffic && !(address.IsSecure && tls?.TrustedRootsFile is not null));

    public void Listen(KestrelServerOptions kestrel)
    {
        ApiPortBinder portBinder = ApiPortBinder.ForDedicatedServer(kestrel, kestrel.ApplicationServices);
        if (settings.KeepAlive is var (interval, timeout))
            (kestrel.Limits.Http2.KeepAlivePingDelay, kestrel.Limits.Http2.KeepAlivePingTimeout) =
                (RoundUpToSeconds(interval), RoundUpToSeconds(timeout));
        Listen(kestrel, portBinder, settings.ClientListenAddresses);
        kestrel.Limits.Http2.MaxStreamsPerConnection = settings.ConcurrentStreamsMax;
    }

    public void ListenForProbes(KestrelServerOptions kestrel, IEnumerable<ClientListenAddress> listenAddresses) =>
        Listen(kestrel, new ApiPortBinder(kestrel, kestrel.ApplicationServices) { ServesOnlyProbes = true }, listenAddresses);

    /// <summary>Binds a socket. As in etcd, both 0.0.0.0 and [::] accept IPv4 and IPv6.</summary>
    public Socket Bind(EndPoint address)
    {
        if (address is not IPEndPoint ipEndPoint)
            return SocketTransportOptions.CreateDefaultBoundListenSocket(address);
        bool isWildcardAddress = ClientListenAddress.ToDualStack(ipEndPoint) is IPEndPoint dualStack && dualStack.Address.Equals(IPAddress.IPv6Any);
        IPEndPoint bindAddress = isWildcardAddress
            ? new IPEndPoint(Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any, ipEndPoint.Port)
            : ipEndPoint;
        ListenerSocket socket = new(bindAddress.AddressFamily);
        try
        {
            if (isWildcardAddress && Socket.OSSupportsIPv6)
                socket.DualMode = true;
            // On Unix, .NET always sets SO_REUSEADDR, and this option adds SO_REUSEPORT.
            if (settings.UsesSocketReusePort)
                socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            socket.Bind(bindAddress);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Whether a request has arrived at a port that serves gRPC.</summary>
    public static bool ServesGrpc(HttpContext context) =>
        context.Features.GetRequiredFeature<ClientListenAddress>()
            .TrafficKind is ClientListenAddress.GrpcAndHttpTraffic or ClientListenAddress.GrpcTraffic;

    public void UseTrafficFilter(WebApplication app)
    {
        if (_allowedHosts.Length > 0
            || settings.ClientListenAddresses.Any(listenAddress => listenAddress.TrafficKind != ClientListenAddress.GrpcAndHttpTraffic))
            app.Use(FilterRequestAsync);
    }

    // Kestrel checks its connections once a second, and rejects shorter intervals.
    private static TimeSpan RoundUpToSeconds(TimeSpan time) => TimeSpan.FromSeconds(Math.Ceiling(time.TotalSeconds));

    private void Listen(KestrelServerOptions kestrel, ApiPortBinder portBinder, IEnumerable<ClientListenAddress> listenAddresses)
    {
        kestrel.AddServerHeader = false;
        foreach (ClientListenAddress listenAddress in listenAddresses)
        {
            listenAddress.RemoveStaleSocket();
            portBinder.Listen(
                listenAddress.Address,
                listenAddress.IsSecure ? tls ?? throw new UnreachableException("A TLS port was configured without certificates.") : null,
                feature: listenAddress);
        }
    }

    private Task FilterRequestAsync(HttpContext context, RequestDelegate next)
    {
        HttpRequest request = context.Request;
        bool isGrpc = context.GetEndpoint()?.Metadata.GetMetadata<Grpc.AspNetCore.Server.GrpcMethodMetadata>() is not null;
        ClientListenAddress port = context.Features.GetRequiredFeature<ClientListenAddress>();
        bool isServedOnThisPort = port.TrafficKind switch
        {
            ClientListenAddress.MetricsTraffic => MonitoringPaths.Any(request.Path.StartsWithSegments),
            ClientListenAddress.GrpcTraffic => isGrpc,
            ClientListenAddress.HttpTraffic => !isGrpc,
            _ => true,
        };
        if (!isServedOnThisPort)
            return RefuseAsync(context, StatusCodes.Status404NotFound, "404 page not found\n");
        // Protects against DNS rebinding, where a web page's host name is made to resolve to this server.
        bool mustCheckHostName = _allowedHosts.Length > 0 && !isGrpc && !port.IsSecure && port.TrafficKind != ClientListenAddress.MetricsTraffic;
        return mustCheckHostName && !_allowedHosts.Contains(request.Host.Host.Trim('[', ']'), StringComparer.OrdinalIgnoreCase)
            ? RefuseAsync(context, StatusCodes.Status421MisdirectedRequest, "This host name is not in --host-whitelist; add it, or use TLS.\n")
            : next(context);
    }

    private static Task RefuseAsync(HttpContext context, int status, string text)
    {
        context.Response.StatusCode = status;
        return context.Response.WriteAsync(text);
    }
}
