using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace RaftKv.Etcd.Users;

/// <summary>Warns once, when the application has started and its store is open, if nothing keeps anybody from the API.</summary>
internal sealed class OpenApiWarning(
    KeyValueStore store, AuthStore users, IServiceProvider services, IHostApplicationLifetime lifetime, TimeProvider time,
    ILogger<EtcdApiOptions> logger) : BackgroundService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    /// <summary>Whether a port requires certificates of clients. One without them beside it is taken to be for metrics.</summary>
    public bool RequiresCertificates { get; set; }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using (lifetime.ApplicationStarted.Register(started.SetResult))
            await started.Task.WaitAsync(stoppingToken).ConfigureAwait(false);
        if (RequiresCertificates || !EndpointAccess.IsLeftOpen(services, this))
            return;
        while (!store.Completion.IsCompleted)
        {
            try
            {
                // A member that is behind may not have heard of the users yet.
                await store.ReadBarrierAsync(stoppingToken).ConfigureAwait(false);
                if (!users.Current.Enabled)
                    ApiLog.Open(logger);
                return;
            }
            catch (RaftKvException)
            {
                // The store says for itself why it does not answer.
                await Task.Delay(Pause, time, stoppingToken).ConfigureAwait(false);
            }
        }
    }
}
