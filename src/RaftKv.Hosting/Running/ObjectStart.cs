using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Opens a replicated object with the application, so that it follows the store and shows its mistakes before anybody asks for it.</summary>
internal sealed class ObjectStart(Action open) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        open();
        return Task.CompletedTask;
    }

    // The object ends with its store, after all services that may use it.
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
