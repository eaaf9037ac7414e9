using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Running;

/// <summary>Opens a prefix view at application startup, so that it loads before its first use.</summary>
internal sealed class ViewPreloadService(Action openView) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        if (!DocumentGenerationDetector.IsGenerating)
            openView();
        return Task.CompletedTask;
    }

    // The service provider disposes the view, after all services that may use it have stopped.
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
