using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Kestrel, whose stop the application waits for only until its own requests have ended.</summary>
/// <remarks>
/// Kestrel is the first service to stop, and waits for all connections. The store is the last, and needs the members' connections until then: for
/// the requests and services that still use it. So Kestrel listens until votes and leadership have moved, because new voters must connect, and
/// it ends its stop beside the other services, when the store has closed those connections.
/// </remarks>
internal sealed class DeferredStopServer(IServer kestrel, PeerEndpoint endpoint, IOptions<HostOptions> host) : IServer
{
    public IFeatureCollection Features => kestrel.Features;

    /// <summary>Puts this around the application's server, if that is Kestrel.</summary>
    public static void Decorate(IServiceCollection services)
    {
        ServiceDescriptor? server = services.LastOrDefault(static service => service.ServiceType == typeof(IServer) && !service.IsKeyedService);
        if (server?.ImplementationType is not { } type || type.Assembly != typeof(KestrelServer).Assembly)
            return;
        object key = typeof(DeferredStopServer);
        services.Add(ServiceDescriptor.KeyedSingleton(typeof(IServer), key, type));
        services[services.IndexOf(server)] = ServiceDescriptor.Singleton<IServer>(
            provider => new DeferredStopServer(
                provider.GetRequiredKeyedService<IServer>(key), provider.GetRequiredService<PeerEndpoint>(),
                provider.GetRequiredService<IOptions<HostOptions>>()));
    }

    public async Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull
    {
        await kestrel.StartAsync(application, cancellationToken).ConfigureAwait(false);
        endpoint.NoteListening();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (!endpoint.HasMembers)
        {
            await kestrel.StopAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        await endpoint.HandOverAsync(host.Value.ShutdownTimeout).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAny(StopInTimeAsync(cancellationToken), endpoint.DrainAsync()).Unwrap().ConfigureAwait(false);
    }

    // The services dispose of Kestrel, which waits for the end of its stop.
    public void Dispose()
    {
    }

    // The host gives its own timer up when its stop has ended, and this one goes on beyond that.
    private async Task StopInTimeAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource patience = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        patience.CancelAfter(host.Value.ShutdownTimeout);
        await kestrel.StopAsync(patience.Token).ConfigureAwait(false);
    }
}
