using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

/// <summary>A new store in memory. Its leases expire only when the scenario advances <see cref="Clock"/>.</summary>
internal sealed class TestStore(IHost host, FakeTimeProvider clock, RaftKvClient? client) : IAsyncDisposable
{
    public static readonly DateTimeOffset Epoch = new(2030, 1, 1, 12, 0, 0, TimeSpan.Zero);

    public FakeTimeProvider Clock => clock;

    public KeyValueStore Member { get; } = host.Services.GetRequiredService<KeyValueStore>();

    /// <summary>The member or a client of it, depending on the access of the scenario's run.</summary>
    public IKeyValueStore Store => client ?? (IKeyValueStore)Member;

    public static async Task<TestStore> OpenAsync(Observer observer, Action<RaftKvOptions>? configure = null)
    {
        FakeTimeProvider clock = new(Epoch);
        if (observer.Access == Access.Embedded)
        {
            HostApplicationBuilder embedded = Host.CreateEmptyApplicationBuilder(null);
            embedded.AddRaftKv(Configure);
            IHost host = embedded.Build();
            await host.StartAsync();
            await Wait.ForFormatAsync(host.Services.GetRequiredService<KeyValueStore>());
            return new TestStore(host, clock, client: null);
        }

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddRaftKv(Configure);
        Socket? listener = null;
        builder.Services.AddEtcdApi().AddEtcdServer(new IPEndPoint(IPAddress.Loopback, 0)).Configure<SocketTransportOptions>(
            sockets => sockets.CreateBoundListenSocket = address => listener = SocketTransportOptions.CreateDefaultBoundListenSocket(address));
        IHost server = builder.Build();
        await server.StartAsync();
        await Wait.ForFormatAsync(server.Services.GetRequiredService<KeyValueStore>());
        await server.WaitUntilEtcdApiServesAsync();
        return new TestStore(server, clock, Connect($"http://{listener!.LocalEndPoint}"));

        void Configure(RaftKvOptions options)
        {
            (options.InMemory, options.LeaseTimeProvider, options.RequestTimeout, options.LogSegmentBytes) = (true, clock, Wait.Limit, 1 << 20);
            configure?.Invoke(options);
        }
    }

    public static RaftKvClient Connect(string url) =>
        new(new RaftKvClientOptions { EndPoints = url, RequestTimeout = Wait.Limit, ConnectTimeout = Wait.Limit, KeepAliveInterval = Wait.Limit });

    public async ValueTask DisposeAsync()
    {
        if (client is not null)
            await client.DisposeAsync();
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }
}
