using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

/// <summary>A host that runs handlers, jobs or integrations on a given store.</summary>
internal sealed class TestApplication(IHost host) : IAsyncDisposable
{
    public IServiceProvider Services => host.Services;

    public static async Task<TestApplication> StartAsync(IKeyValueStore store, Action<RaftKvBuilder> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        configure(new RaftKvBuilder(builder.Services.AddSingleton(store)));
        IHost host = builder.Build();
        await host.StartAsync();
        return new TestApplication(host);
    }

    /// <summary>Starts a host with one handler for a queue of strings.</summary>
    public static Task<TestApplication> HandleAsync(
        IKeyValueStore store, string queue, QueueHandlerOptions options, Func<QueueDelivery<string>, CancellationToken, Task> handle) =>
        StartAsync(store, builder => builder.AddQueueHandler<string, Handler>(queue, Json.Default.String, options)
            .Services.AddSingleton(new Handler(handle)));

    /// <summary>Stops as a host does whose <see cref="HostOptions.ShutdownTimeout"/> has passed.</summary>
    public Task AbortAsync() => host.StopAsync(new CancellationToken(canceled: true));

    public async ValueTask DisposeAsync()
    {
        await host.StopAsync();
        await ((IAsyncDisposable)host).DisposeAsync();
    }

    internal sealed class Handler(Func<QueueDelivery<string>, CancellationToken, Task> handle) : IQueueHandler<string>
    {
        public Task HandleAsync(QueueDelivery<string> delivery, CancellationToken cancellationToken) => handle(delivery, cancellationToken);
    }
}
