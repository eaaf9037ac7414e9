using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Serves the etcd API of a store on a free port.</summary>
internal sealed class EtcdPort(IHost server, IPEndPoint address) : IAsyncDisposable
{
    public string Url => $"http://{address}";

    public static async Task<EtcdPort> OpenAsync(
        KeyValueStore store, ILoggerFactory? log = null, IPEndPoint? address = null, Func<HttpContext, Task>? beforeRequest = null)
    {
        address ??= FreePorts.Pick(1)[0];
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(log ?? NullLoggerFactory.Instance).AddSingleton(store).AddEtcdApi().AddEtcdServer(address);
        if (beforeRequest is not null)
        {
            // The API's server runs no middleware of the application, but it does evaluate the fallback policy.
            builder.Services.AddAuthorizationBuilder().SetFallbackPolicy(new AuthorizationPolicyBuilder().RequireAssertion(async context =>
            {
                await beforeRequest((HttpContext)context.Resource!);
                return true;
            }).Build());
        }
        IHost server = builder.Build();
        await server.StartAsync(TestContext.Current.CancellationToken);
        return new EtcdPort(server, address);
    }

    public ValueTask DisposeAsync() => ((IAsyncDisposable)server).DisposeAsync();
}
