using Microsoft.Extensions.Hosting;

namespace RaftKv.Etcd.Listening;

/// <summary>A host lifetime that does nothing, because the owner of the host handles signals and startup messages.</summary>
internal sealed class NoOpHostLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
