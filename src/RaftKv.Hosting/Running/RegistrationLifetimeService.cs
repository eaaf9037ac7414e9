using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>Registers a service instance after the web server has started, and unregisters it while the web server drains.</summary>
internal sealed class RegistrationLifetimeService(Func<ServiceRegistration> register) : IHostedLifecycleService, IDisposable
{
    private ServiceRegistration? _registration;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        if (!DocumentGenerationDetector.IsGenerating)
            _registration = register();
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        _ = UnregisterAsync();
        return Task.CompletedTask;
    }

    // If the shutdown timeout passes first, the registration expires.
    public async Task StopAsync(CancellationToken cancellationToken) =>
        await UnregisterAsync().WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // A host can be disposed without being stopped.
    public void Dispose() => _ = UnregisterAsync();

    private Task UnregisterAsync() => _registration?.DisposeAsync().AsTask() ?? Task.CompletedTask;
}
