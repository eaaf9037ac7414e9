using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli.Settings;
using RaftKv.Etcd;
using RaftKv.Etcd.Calls;
using RaftKv.WebConsole;

namespace RaftKv.Cli;

/// <summary>Puts together the web application that serves a member's clients.</summary>
internal static class ApiHost
{
    /// <summary>How long calls may go on when the server stops.</summary>
    public static readonly TimeSpan StopPatience = TimeSpan.FromSeconds(5);

    private const string ConsolePath = "/console";

    public static WebApplication Build(
        ServerSettings settings, KeyValueStore store, IReadOnlyList<EtcdMember> founders, ClientPorts ports, ILoggerFactory loggers)
    {
        // Without what ASP.NET Core reads from files and variables of its own: the flags say everything.
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>>(new BlockPool(Math.Min(store.Memory.BudgetBytes / 6, 32 << 20)));
        builder.Services.AddSingleton(loggers);
        builder.Services.AddSingleton(store);
        builder.Services.AddEtcdApi(api =>
        {
            settings.Api(api, founders);
            api.ConnectionsMax = Descriptors.ForClients();
        });
        builder.Services.Configure<HostOptions>(static host => host.ShutdownTimeout = StopPatience);
        builder.Services.AddSingleton<IHostLifetime, QuietLifetime>();
        builder.Services.Configure<SocketTransportOptions>(sockets =>
        {
            // A buffer for a connection on which nothing happens spares one system call for each that something does.
            sockets.WaitForDataBeforeAllocatingBuffer = false;
            sockets.CreateBoundListenSocket = ports.Bind;
        });
        builder.WebHost.ConfigureKestrel(ports.Listen);
        WebApplication app = builder.Build();
        DirectCalls direct = app.Services.GetRequiredService<DirectCalls>();
        app.Use(next => http => ClientPorts.ServesGrpc(http) ? direct.ServeAsync(http, next) : next(http)).UseRouting();
        ports.Restrict(app);
        app.MapEtcdApi();
        if (settings.ServesConsole)
        {
            app.RequireEtcdRoot(ConsolePath);
            // Who may see it is up to the users of the API, which warns while there are none.
            app.MapRaftKvConsole(ConsolePath).AllowAnonymous();
        }
        return app;
    }

    /// <summary>Leaves out what ASP.NET Core says of itself and nobody needs.</summary>
    public static void Filter(ILoggingBuilder logging) => logging.SetMinimumLevel(LogLevel.Trace)
        .AddFilter("Microsoft", LogLevel.Warning)
        // What it says of a start that failed is told in one sentence.
        .AddFilter("Microsoft.Extensions.Hosting", LogLevel.None)
        // It follows each request for as long as anybody might read of it. Failures are told by the server itself as well.
        .AddFilter("Microsoft.AspNetCore.Hosting", LogLevel.None)
        .AddFilter("Grpc", LogLevel.Warning);
}
