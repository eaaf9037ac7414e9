using Microsoft.Extensions.Hosting;
using RaftKv.Objects;

namespace RaftKv.Hosting.Running;

/// <summary>Opens a replicated object at application startup, so that it follows the store and reports errors before the first call.</summary>
internal sealed class ObjectPreloadService<TState>(Func<ReplicatedObject<TState>> openObject) : IHostedService
    where TState : class, new()
{
    private ReplicatedObject<TState>? _replicatedObject;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _replicatedObject = openObject();
        return Task.CompletedTask;
    }

    // The object is not closed here. It closes with its store, after all services that may use it have stopped.
    public Task StopAsync(CancellationToken cancellationToken) => _replicatedObject?.SnapshotBeforeStopAsync(cancellationToken) ?? Task.CompletedTask;
}
