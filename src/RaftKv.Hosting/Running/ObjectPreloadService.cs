using Microsoft.Extensions.Hosting;
using RaftKv.Objects;

namespace RaftKv.Hosting.Running;

/// <summary>Opens a replicated object at application startup, so that it follows the store and reports errors before the first call.</summary>
internal sealed class ObjectPreloadService<TState>(Func<ReplicatedObject<TState>> open) : IHostedService
    where TState : class, new()
{
    private ReplicatedObject<TState>? _replica;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _replica = open();
        return Task.CompletedTask;
    }

    // The object is not closed here. It closes with its store, after all services that may use it have stopped.
    public Task StopAsync(CancellationToken cancellationToken) => _replica?.SnapshotBeforeStopAsync(cancellationToken) ?? Task.CompletedTask;
}
