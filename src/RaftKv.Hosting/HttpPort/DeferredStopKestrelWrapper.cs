using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.HttpPort;

/// <summary>
/// Wraps Kestrel. At shutdown, it drains the application's requests at the usual time, but keeps listening until the members have closed.
/// </summary>
/// <remarks>
/// Kestrel is the first service to stop. The member is the last, and the requests and services that still use it need a leader. Any member may
/// become the leader meanwhile, and must then be able to connect.
/// </remarks>
internal sealed class DeferredStopKestrelWrapper : IServer
{
    // How long aborted requests get to end. Kestrel allows the same.
    private static readonly TimeSpan AbortTimeout = TimeSpan.FromSeconds(1);

    private readonly IServer _kestrel;
    private readonly PeerHttpUpgradeMiddleware _peerMiddleware;
    private readonly TimeSpan _shutdownTimeout;

    // A separate shutdown timer. The host disposes of its own when its stop ends, while Kestrel may still be sending the last responses.
    private CancellationTokenSource? _shutdownTimeoutSource;

    private DeferredStopKestrelWrapper(IServer kestrel, IServiceProvider services)
    {
        (_kestrel, _peerMiddleware) = (kestrel, services.GetRequiredService<PeerHttpUpgradeMiddleware>());
        _shutdownTimeout = services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        // Callbacks run newest first. The members register theirs later, so they close before this one runs.
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped.Register(() => _ = StopKestrelAsync());
    }

    public IFeatureCollection Features => _kestrel.Features;

    /// <summary>Wraps the application's server, if it is Kestrel.</summary>
    public static void WrapKestrel(IServiceCollection services)
    {
        ServiceDescriptor? serverDescriptor = services.LastOrDefault(
            static service => service.ServiceType == typeof(IServer) && !service.IsKeyedService);
        if (serverDescriptor?.ImplementationType is not { } type || type.Assembly != typeof(KestrelServer).Assembly)
            return;
        object key = typeof(DeferredStopKestrelWrapper);
        services.Add(ServiceDescriptor.KeyedSingleton(typeof(IServer), key, type));
        services[services.IndexOf(serverDescriptor)] = ServiceDescriptor.Singleton<IServer>(
            provider => new DeferredStopKestrelWrapper(provider.GetRequiredKeyedService<IServer>(key), provider));
    }

    public async Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull
    {
        await _kestrel.StartAsync(application, cancellationToken).ConfigureAwait(false);
        _peerMiddleware.MarkListening();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (!_peerMiddleware.HasRegisteredMembers)
        {
            await _kestrel.StopAsync(cancellationToken).ConfigureAwait(false);
            return;
        }
        _shutdownTimeoutSource ??= new CancellationTokenSource(_shutdownTimeout, TimeProvider.System);
        await _peerMiddleware.PrepareStopAsync(_shutdownTimeout).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Task drainTask = _peerMiddleware.DrainAsync();
        await drainTask.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (drainTask.IsCompleted)
            return;
        // The shutdown timeout has passed. Abort the requests, but keep the members connected, because other services must still release locks.
        _peerMiddleware.AbortRequests();
        await drainTask.WaitAsync(AbortTimeout, TimeProvider.System, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // Does nothing: the service container disposes of Kestrel, and Kestrel's Dispose waits until it has stopped.
    public void Dispose()
    {
    }

    private async Task StopKestrelAsync()
    {
        using CancellationTokenSource? timeoutSource = _shutdownTimeoutSource;
        if (timeoutSource is not null)
            await _kestrel.StopAsync(timeoutSource.Token).ConfigureAwait(false);
    }
}
