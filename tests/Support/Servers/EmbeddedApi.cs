using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Hosting;

namespace RaftKv.Tests.Support;

/// <summary>
/// An application that serves the API at a loopback address and at a public one. The socket of the public address is bound to loopback too, so its
/// callers arrive as they do from a sidecar.
/// </summary>
internal sealed class EmbeddedApi : IAsyncDisposable
{
    private WebApplication _app = null!;

    public int OwnPort { get; } = TestServer.FreePort();

    public int LoopbackPort { get; } = TestServer.FreePort();

    public int PublicPort { get; } = TestServer.FreePort();

    public LineLogger Log { get; } = new();

    public IServiceProvider Services => _app.Services;

    public KeyValueStore Store => Services.GetRequiredService<KeyValueStore>();

    public static async Task<EmbeddedApi> StartAsync(
        Action<EtcdApiOptions>? configure = null, Action<WebApplicationBuilder>? build = null, Action<WebApplication>? map = null,
        EtcdTls? publicTls = null)
    {
        EmbeddedApi api = new();
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--environment=Production"]);
        builder.WebHost.UseUrls($"http://127.0.0.1:{api.OwnPort}");
        builder.AddRaftKv(static options => (options.InMemory, options.RequestTimeout) = (true, Until.WaitLimit));
        builder.Services.AddSingleton<ILoggerFactory>(api.Log).AddEtcdApi(configure)
            .AddEtcdServer(new IPEndPoint(IPAddress.Loopback, api.LoopbackPort))
            .AddEtcdServer(new IPEndPoint(IPAddress.Parse("192.0.2.1"), api.PublicPort), publicTls)
            .Configure<EtcdApiOptions>(static options => options.PasswordCost = 4)
            .Configure<SocketTransportOptions>(static sockets => sockets.CreateBoundListenSocket = BindToLoopback);
        build?.Invoke(builder);
        api._app = builder.Build();
        map?.Invoke(api._app);
        await api._app.StartAsync();
        await api._app.WaitUntilEtcdApiServesAsync();
        return api;
    }

    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync();
        await _app.DisposeAsync();
        Log.Dispose();
    }

    private static Socket BindToLoopback(EndPoint address) =>
        SocketTransportOptions.CreateDefaultBoundListenSocket(new IPEndPoint(IPAddress.Loopback, ((IPEndPoint)address).Port));
}
