using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Ties a store's HTTP connections to the lifetimes of the store and the web server.</summary>
internal sealed class HttpPortService(KeyValueStore store, RaftKvOptions options, IServiceProvider services) : IHostedLifecycleService
{
    private bool _closesFirst;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        // An in-memory store has no connections.
        if (options.Connections is not HttpConnections connections)
            return Task.CompletedTask;
        IServer server = services.GetService<IServer>()
            ?? throw new InvalidOperationException("UseHttpPort requires a web application, but this application has no server. "
                + "Remove the call to use a separate TCP port.");
        _closesFirst = server is not DeferredStopServer;
        PeerEndpoint endpoint = services.GetRequiredService<PeerEndpoint>();
        endpoint.Add(connections, store);
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(endpoint.MarkListening);
        _ = store.Completion.ContinueWith(_ => connections.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    /// <remarks>
    /// If the server is not a <see cref="DeferredStopServer"/>, for example because it was set after <c>UseHttpPort</c>, the store closes first.
    /// Otherwise the server's stop would wait for the members' connections, and then leave none for the leadership handover.
    /// </remarks>
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (!_closesFirst)
            return;
        await store.PrepareStopAsync(services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout).ConfigureAwait(false);
        await store.DisposeAsync().ConfigureAwait(false);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
