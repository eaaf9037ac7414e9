using System.Net.Sockets;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli.Logs;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Http;
using RaftKv.Etcd.Listening;

namespace RaftKv.Cli;

/// <summary>Responds to probes until the API's server takes over the ports. That server needs the open store.</summary>
internal sealed class StartupProbeServer(ServerSettings settings, ClientPortBinder portBinder, ILoggerFactory loggerFactory, JsonLogger log)
    : IAsyncDisposable
{
    private readonly List<WebApplication> _servers = [];
    private readonly List<Socket> _listenSockets = [];
    private readonly HashSet<ClientListenAddress> _attemptedAddresses = [];

    public Task OpenMetricsPortsAsync() => OpenAsync(ClientListenAddress.MetricsTraffic);

    /// <summary>
    /// Opens the client ports that serve HTTP. Call it only before a restore or takeover. In a usual start, scripts take an open port to mean that
    /// their calls are served.
    /// </summary>
    public Task OpenClientPortsAsync() => OpenAsync(ClientListenAddress.GrpcAndHttpTraffic, ClientListenAddress.HttpTraffic);

    /// <summary>Frees the ports. Connections that were already accepted are still served.</summary>
    public void ReleasePorts()
    {
        _listenSockets.ForEach(static socket => socket.Dispose());
        _listenSockets.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        // A connection that has sent no request must not delay the start for long.
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(1), TimeProvider.System);
        foreach (WebApplication server in _servers)
        {
            await server.StopAsync(timeout.Token).ConfigureAwait(false);
            await server.DisposeAsync().ConfigureAwait(false);
        }
        _servers.Clear();
        ReleasePorts();
    }

    private static Task RespondAsync(HttpContext context)
    {
        // The client's next request must reach the API's server.
        context.Response.Headers.Connection = "close";
        PathString path = context.Request.Path;
        if (path.StartsWithSegments("/livez"))
            return StartupProbeResponder.ServeLivenessAsync(context);
        if (path.StartsWithSegments("/readyz"))
            return StartupProbeResponder.ServeReadinessAsync(context);
        if (path == "/health")
            return StartupProbeResponder.ServeHealthAsync(context);
        if (path == "/metrics")
        {
            context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
            return context.Response.WriteAsync("# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 0\n");
        }
        (context.Response.StatusCode, context.Response.ContentType) = (StatusCodes.Status503ServiceUnavailable, "application/json");
        const string Reason = StartupProbeResponder.Reason;
        return context.Response.WriteAsync($$"""{"error":"{{Reason}}","code":{{(int)Grpc.Core.StatusCode.Unavailable}},"message":"{{Reason}}"}""");
    }

    private async Task OpenAsync(params string[] trafficKinds)
    {
        ClientListenAddress[] addresses =
            [.. settings.ClientListenAddresses.Where(address => trafficKinds.Contains(address.TrafficKind) && _attemptedAddresses.Add(address))];
        if (addresses.Length == 0)
            return;
        try
        {
            _servers.Add(Build(addresses));
            await _servers[^1].StartAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or UnauthorizedAccessException or CryptographicException)
        {
            // A later step may find the real cause, such as an etcd that still runs on this directory. If not, the API's server fails too.
            log.Warn("cannot serve probes until the store is open", ("error", e.Message));
        }
    }

    private WebApplication Build(ClientListenAddress[] addresses)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => portBinder.ListenForProbes(kestrel, addresses));
        builder.Services.AddSingleton(loggerFactory).AddSingleton(TimeProvider.System).AddSingleton<IHostLifetime, NoOpHostLifetime>()
            .AddSingleton<GuardedLogger<ConnectionLimit>>().AddSingleton<ConnectionLimit>().AddSingleton<SharedPortListenerFactory>()
            .AddSingleton<IConnectionListenerFactory>(static provider => provider.GetRequiredService<SharedPortListenerFactory>())
            .Configure<EtcdApiOptions>(static api => api.ConnectionsMax = FileDescriptorBudget.MaxClientConnections())
            .Configure<SocketTransportOptions>(sockets => sockets.CreateBoundListenSocket = address =>
            {
                _listenSockets.Add(portBinder.Bind(address));
                return _listenSockets[^1];
            });
        WebApplication server = builder.Build();
        portBinder.UseTrafficFilter(server);
        EtcdApiOptions api = new();
        settings.ConfigureOrigins(api);
        server.Use(new BrowserRequestPolicy(api, server.Services).ServeCorsAsync).Run(RespondAsync);
        return server;
    }
}
