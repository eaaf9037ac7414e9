using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Serves the etcd API of a store on a free port.</summary>
internal sealed class EtcdPort(WebApplication server, IPEndPoint address) : IAsyncDisposable
{
    public string Url => $"http://{address}";

    public static async Task<EtcdPort> OpenAsync(
        KeyValueStore store, ILoggerFactory? log = null, IPEndPoint? address = null, Action<WebApplication>? addMiddleware = null)
    {
        address ??= FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Services.AddSingleton(log ?? NullLoggerFactory.Instance).AddSingleton(store).AddEtcdApi();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenEtcd(address));
        WebApplication server = builder.Build();
        addMiddleware?.Invoke(server);
        server.MapEtcdApi();
        await server.StartAsync(TestContext.Current.CancellationToken);
        return new EtcdPort(server, address);
    }

    public ValueTask DisposeAsync() => server.DisposeAsync();
}
