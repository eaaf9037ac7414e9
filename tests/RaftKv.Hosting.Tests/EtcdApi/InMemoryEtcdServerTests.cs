using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Etcd;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/testing-your-application.md. Parallel tests start several copies of an application that serves the etcd API.</summary>
public sealed class InMemoryEtcdServerTests : IDisposable
{
    private readonly IReadOnlyList<IPEndPoint> _addresses = FreePorts.Pick(2);
    private readonly LineLogger _log = new();

    [Fact]
    public async Task An_in_memory_application_warns_about_a_port_in_use_and_serves_its_free_ports()
    {
        await using WebApplication first = Build(isInMemory: true, _addresses[0]);
        await using WebApplication second = Build(isInMemory: true, _addresses[0], _addresses[1]);

        await first.StartAsync();
        await second.StartAsync();

        Assert.Single(_log.Lines, line => line.StartsWith($"The etcd API is not served at {_addresses[0]}", StringComparison.Ordinal));
        using HttpClient client = new();
        foreach ((WebApplication application, IPEndPoint address) in new[] { first, second }.Zip(_addresses))
        {
            using HttpResponseMessage response = await client.PostAsJsonAsync($"http://{address}/v3/kv/put", new { key = "a"u8.ToArray() });
            Assert.Equal(1, (await application.Services.GetRequiredService<IKeyValueStore>().GetAsync("a"))?.Version);
        }
        await second.StopAsync();
        await first.StopAsync();
    }

    [Fact]
    public async Task An_in_memory_application_starts_if_its_port_is_taken_between_binding_and_listening()
    {
        using Socket rival = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await using WebApplication application = Build(isInMemory: true, _addresses[0]);
        application.Services.GetRequiredService<IOptions<SocketTransportOptions>>().Value.CreateBoundListenSocket = address =>
        {
            if (!address.Equals(_addresses[0]))
                return SocketTransportOptions.CreateDefaultBoundListenSocket(address);
            rival.Bind(address);
            Socket bound = SocketTransportOptions.CreateDefaultBoundListenSocket(address);
            rival.Listen();
            return bound;
        };

        await application.StartAsync();

        Assert.Single(_log.Lines, line => line.StartsWith($"The etcd API is not served at {_addresses[0]}", StringComparison.Ordinal));
        await application.StopAsync();
    }

    [Fact]
    public async Task Any_other_application_fails_to_start_if_its_etcd_port_is_in_use()
    {
        await using WebApplication first = Build(isInMemory: true, _addresses[0]);
        await using WebApplication second = Build(isInMemory: false, _addresses[0]);
        await first.StartAsync();

        IOException failure = await Assert.ThrowsAsync<IOException>(() => second.StartAsync());

        Assert.Contains("in use", failure.Message, StringComparison.Ordinal);
        await first.StopAsync();
    }

    public void Dispose() => _log.Dispose();

    private WebApplication Build(bool isInMemory, params IPEndPoint[] addresses)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.AddRaftKv(options =>
            (options.InMemory, options.Storage, options.RequestTimeout) = (isInMemory, new MemoryDirectory(), TimeSpan.FromMinutes(1)));
        builder.Services.AddSingleton<ILoggerFactory>(_log).AddEtcdApi();
        foreach (IPEndPoint address in addresses)
            builder.Services.AddEtcdServer(address);
        return builder.Build();
    }
}
