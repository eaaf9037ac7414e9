using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Ties a member's HTTP connections to the lifetimes of the member and the web server.</summary>
internal sealed class HttpPortLifetimeService(IHostedMember member, RaftKvOptions options, IServiceProvider services) : IHostedLifecycleService
{
    private bool _closesMemberBeforeServer;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        // An in-memory member has no connections.
        if (options.Connections is not HttpConnectionProvider connectionProvider)
            return Task.CompletedTask;
        IServer server = services.GetService<IServer>()
            ?? throw new InvalidOperationException("UseHttpPort requires a web application, but this application has no server. "
                + "Remove the call to use a separate TCP port.");
        _closesMemberBeforeServer = server is not DeferredStopKestrelWrapper;
        PeerHttpUpgradeMiddleware peerMiddleware = services.GetRequiredService<PeerHttpUpgradeMiddleware>();
        peerMiddleware.RegisterMember(connectionProvider, member);
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(peerMiddleware.MarkListening);
        _ = member.Completion.ContinueWith(
            _ => connectionProvider.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    /// <remarks>
    /// If the server is not a <see cref="DeferredStopKestrelWrapper"/>, for example because it was set after <c>UseHttpPort</c>, the member closes
    /// first. Otherwise the server's stop would wait for the members' connections, and then leave none for the leadership handover.
    /// </remarks>
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (!_closesMemberBeforeServer)
            return;
        await member.PrepareStopAsync(services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout).ConfigureAwait(false);
        await member.CloseAsync().ToApplication().ConfigureAwait(false);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
