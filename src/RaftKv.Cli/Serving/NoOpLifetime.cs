using Microsoft.Extensions.Hosting;

namespace RaftKv.Cli;

/// <summary>A host lifetime that does nothing, because <see cref="Server"/> handles signals and startup messages.</summary>
internal sealed class NoOpLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
