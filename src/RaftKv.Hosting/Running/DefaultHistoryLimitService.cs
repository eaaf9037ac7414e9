using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Running;

/// <summary>
/// Applies the default history limit of replicated objects to an embedded store, for integrations that write continuously. A store that has a
/// retention option, or is already large, keeps its history. A client leaves the retention to its servers.
/// </summary>
internal sealed class DefaultHistoryLimitService(KeyValueStore? store) : BackgroundService
{
    /// <summary>
    /// Adds the service for a store. It is safe for several integrations to call this, because each instance writes the same record.
    /// </summary>
    public static void Add(IServiceCollection services, Func<IServiceProvider, string?> getStoreKey) =>
        services.AddSingleton<IHostedService>(
            provider => new DefaultHistoryLimitService(provider.GetKeyedService<KeyValueStore>(getStoreKey(provider))));

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        if (store is null)
            return;
        for (RetryBackoff backoff = new(store.TimeProvider); !store.Completion.IsCompleted && !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                // Catch up first, because a lagging member's store size does not reflect the cluster's.
                await store.ReadBarrierAsync(stoppingToken).ConfigureAwait(false);
                if (store.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(store.Status.StoreBytesUsed) is { } limitRecord)
                    await store.Records.ChangeAsync([limitRecord], stoppingToken).ConfigureAwait(false);
                return;
            }
            catch (RaftKvException)
            {
                // Retry without logging. The store itself reports why it is unavailable, and warns if its history stays unbounded.
                await backoff.DelayAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
