using Microsoft.Extensions.Hosting;

namespace RaftKv.Cli;

/// <summary>Leaves signals and messages about the start to <see cref="Server"/>.</summary>
internal sealed class QuietLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
