using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Keeps the embedded store open after its silo has stopped, while other silos are still stopping. When all silos stop together, the slowest one
/// would otherwise have no quorum to save the state of its grains.
/// </summary>
/// <remarks>
/// Each silo announces its shutdown, because its status can stay <see cref="SiloStatus.Active"/> for seconds: the web server drains first, and
/// Orleans backs off when silos change their status at the same time.
/// </remarks>
internal sealed partial class JointShutdown(
    MembershipTable table, ILocalSiloDetails silo, IHostApplicationLifetime lifetime, ILogger<KeyValueStore> logger) : IHostedLifecycleService
{
    // The default ShutdownTimeout, which is how long another silo may need. A host can have no timeout, so the wait needs its own limit: a silo
    // that was killed while it stopped keeps its status until it is declared dead.
    private static readonly TimeSpan WaitTimeMax = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    // Null until the silo has started.
    private Lazy<Task>? _announcement;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _announcement = new Lazy<Task>(AnnounceAsync);
        // Callbacks run one after the other, the newest first. Registering late puts this one before those that block.
        lifetime.ApplicationStopping.Register(Announce);
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        Announce();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        if (_announcement is null || !table.IsEmbedded)
            return;
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(WaitTimeMax);
        try
        {
            while (await table.HasStoppingSiloAsync().WaitAsync(deadline.Token).ConfigureAwait(false))
                await Task.Delay(Pause, deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            LogGaveUp(logger);
        }
        catch (OrleansException)
        {
            // The quorum is gone, so waiting helps no other silo.
        }
    }

    [LoggerMessage(301, LogLevel.Warning, "The store closes although other silos may still be stopping. Without a quorum they cannot save state.")]
    private static partial void LogGaveUp(ILogger logger);

    [LoggerMessage(304, LogLevel.Warning, "The silo could not announce its shutdown, so other silos may not wait for it to save state. {Reason}")]
    private static partial void LogNotAnnounced(ILogger logger, string reason);

    // Nothing waits for the write: without a quorum it would delay the shutdown by a request timeout.
    private void Announce() => _ = _announcement?.Value;

    private async Task AnnounceAsync()
    {
        try
        {
            await table.AnnounceShutdownAsync(silo.SiloAddress).ConfigureAwait(false);
        }
        catch (OrleansException failure)
        {
            LogNotAnnounced(logger, failure.Message);
        }
    }
}
