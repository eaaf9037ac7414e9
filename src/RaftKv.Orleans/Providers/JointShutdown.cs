using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Keeps the embedded store open after its silo has stopped, while other silos are still stopping. When all silos stop together, the slowest one
/// would otherwise have no quorum to save the state of its grains.
/// </summary>
internal sealed partial class JointShutdown(MembershipTable table, ILogger<KeyValueStore> logger) : IHostedLifecycleService
{
    // A silo that was killed while it stopped keeps its status until it is declared dead.
    private static readonly TimeSpan WaitTimeMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private bool _hasStarted;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        _hasStarted = true;
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        if (!_hasStarted || !table.IsEmbedded)
            return;
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(WaitTimeMax);
        try
        {
            while ((await table.ReadAll().WaitAsync(deadline.Token).ConfigureAwait(false)).Members
                .Any(static row => row.Item1.Status is SiloStatus.ShuttingDown or SiloStatus.Stopping))
            {
                await Task.Delay(Pause, deadline.Token).ConfigureAwait(false);
            }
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
}
