using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.HostFiltering;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Listening;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.WebConsole;

namespace RaftKv.Cli;

/// <summary>Builds the web application that serves a member's clients.</summary>
internal static class ClientApiHostBuilder
{
    /// <summary>How long calls in flight may continue after the server begins to stop.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(5);

    private const string WebConsolePath = "/console";

    public static WebApplication Build(
        ServerSettings settings, KeyValueStore store, IReadOnlyList<EtcdMember> initialMembers, ClientPortBinder portBinder,
        StartupProbeServer probeServer, ILoggerFactory loggerFactory)
    {
        // The empty builder ignores ASP.NET Core's own files and variables, so only the flags configure the server.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(new ConnectionBufferPool(Math.Min(store.Memory.BudgetBytes / 6, 32 << 20)));
        builder.Services.AddSingleton(loggerFactory);
        builder.Services.AddSingleton(store);
        builder.Services.AddEtcdApi(api =>
        {
            settings.ConfigureApi(api, initialMembers);
            api.ConnectionsMax = FileDescriptorBudget.MaxClientConnections();
        });
        builder.Services.Configure<HostFilteringOptions>(hosts => hosts.AllowedHosts = settings.ListedHosts);
        builder.Services.Configure<HostOptions>(static host => host.ShutdownTimeout = ShutdownTimeout);
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        builder.Services.Configure<SocketTransportOptions>(sockets =>
        {
            // This saves one system call per read, at the cost of a buffer for each idle connection.
            sockets.WaitForDataBeforeAllocatingBuffer = false;
            // Take over the ports at the last moment, so that hardly any probe is refused.
            sockets.CreateBoundListenSocket = address =>
            {
                probeServer.ReleasePorts();
                return portBinder.Bind(address);
            };
        });
        builder.WebHost.ConfigureKestrel(portBinder.Listen);
        WebApplication app = builder.Build();
        store.Diagnostics.ServerNameOf = app.Services.GetRequiredService<EtcdMemberRegistry>().NameOf;
        GrpcFastPathMiddleware fastPath = app.Services.GetRequiredService<GrpcFastPathMiddleware>();
        app.Use(ReusedStreamMiddleware.Create);
        app.Use(next => http => ClientPortBinder.ServesGrpc(http) ? fastPath.ServeAsync(http, next) : next(http)).UseRouting();
        portBinder.UseTrafficFilter(app);
        app.Use(app.Services.GetRequiredService<BrowserRequestPolicy>().ServeCorsAsync);
        app.Services.GetRequiredService<UnprotectedApiWarningService>().HasOpenPort = portBinder.HasOpenPort;
        EtcdApiExtensions.MapApiEndpoints(app);
        if (settings.IsWebConsoleEnabled)
        {
            app.RequireEtcdRoot(WebConsolePath);
            // RequireEtcdRoot protects the console. The API logs a warning while authentication is disabled.
            app.MapRaftKvConsole(WebConsolePath).AllowAnonymous();
        }
        return app;
    }

    /// <summary>Filters out ASP.NET Core's own log messages that operators do not need.</summary>
    public static void AddLogFilters(ILoggingBuilder logging) => logging.SetMinimumLevel(LogLevel.Trace)
        .AddFilter("Microsoft", LogLevel.Warning)
        // Server reports a failed start itself, in one line.
        .AddFilter("Microsoft.Extensions.Hosting", LogLevel.None)
        // Disable this category entirely. While it is enabled at any level, ASP.NET Core tracks every request. Failures are also logged by the server
        // itself.
        .AddFilter("Microsoft.AspNetCore.Hosting", LogLevel.None)
        .AddFilter("Grpc", LogLevel.Warning);
}
