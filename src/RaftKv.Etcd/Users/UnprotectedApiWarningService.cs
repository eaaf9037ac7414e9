using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Node.Telemetry;

namespace RaftKv.Etcd.Users;

/// <summary>
/// Logs one warning if the API is open to unauthenticated clients. It checks after the application has started and the store is open.
/// </summary>
internal sealed class UnprotectedApiWarningService(
    KeyValueStore store, AuthStore authStore, IServiceProvider services, IHostApplicationLifetime lifetime,
    GuardedLogger<EtcdApiOptions> logger) : BackgroundService
{
    /// <summary>Whether a port serves clients without certificates, and the operator should know that.</summary>
    public bool HasOpenPort { get; set; }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        TaskCompletionSource applicationStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using (lifetime.ApplicationStarted.Register(applicationStarted.SetResult))
            await applicationStarted.Task.WaitAsync(stoppingToken).ConfigureAwait(false);
        if (!HasOpenPort || services.GetService<IHostEnvironment>()?.IsDevelopment() == true)
            return;
        for (RetryBackoff backoff = new(store.TimeProvider); !store.Completion.IsCompleted;)
        {
            try
            {
                // Catch up first, because a lagging member may not know yet that authentication is enabled.
                await store.ReadBarrierAsync(stoppingToken).ConfigureAwait(false);
                if (authStore.Current.Enabled)
                    return;
                if (authStore.MayHaveLostUsers)
                    ApiLog.ClosedAfterSalvage(logger);
                else
                    ApiLog.Open(logger);
                return;
            }
            catch (RaftKvException)
            {
                // The store reports its own failures, so just retry.
                await backoff.DelayAsync(stoppingToken).ConfigureAwait(false);
            }
        }
    }
}
