using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Ties a store's HTTP connections to the lifetimes of the store and the web server.</summary>
internal sealed class HttpPortLifetimeService(KeyValueStore store, RaftKvOptions options, IServiceProvider services) : IHostedLifecycleService
{
    private bool _closesStoreBeforeServer;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        // An in-memory store has no connections.
        if (options.Connections is not HttpConnectionProvider connectionProvider)
            return Task.CompletedTask;
        IServer server = services.GetService<IServer>()
            ?? throw new InvalidOperationException("UseHttpPort requires a web application, but this application has no server. "
                + "Remove the call to use a separate TCP port.");
        _closesStoreBeforeServer = server is not DeferredStopKestrelWrapper;
        PeerHttpUpgradeMiddleware peerMiddleware = services.GetRequiredService<PeerHttpUpgradeMiddleware>();
        peerMiddleware.RegisterStore(connectionProvider, store);
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(peerMiddleware.MarkListening);
        _ = store.Completion.ContinueWith(
            _ => connectionProvider.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    /// <remarks>
    /// If the server is not a <see cref="DeferredStopKestrelWrapper"/>, for example because it was set after <c>UseHttpPort</c>, the store closes
    /// first. Otherwise the server's stop would wait for the members' connections, and then leave none for the leadership handover.
    /// </remarks>
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (!_closesStoreBeforeServer)
            return;
        await store.PrepareStopAsync(services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout).ConfigureAwait(false);
        await store.DisposeAsync().ConfigureAwait(false);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
