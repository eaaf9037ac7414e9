using Microsoft.Extensions.Hosting;
using RaftKv.Node.Telemetry;

namespace RaftKv.Etcd.Users;

/// <summary>
/// Logs one warning if the API is open to unauthenticated clients. It checks after the application has started and the store is open.
/// </summary>
internal sealed class UnprotectedApiWarningService(
    KeyValueStore store, AuthStore authStore, IServiceProvider services, IHostApplicationLifetime lifetime, TimeProvider time,
    GuardedLogger<EtcdApiOptions> logger) : BackgroundService
{
    private const string SharedEndpointsRemedy = "The application's own Kestrel endpoints serve the API too, without the TLS settings of ListenEtcd. "
        + "Replace ListenEtcd and MapEtcdApi with AddEtcdServer and require client certificates there, or add users and run 'etcdctl auth enable'";

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    // Null if the API has no port of its own.
    private bool? _doAllPortsRequireCertificates;
    private string _remedy = "Add users and run 'etcdctl auth enable', or require client certificates";

    /// <summary>Records a port on which clients can reach the store.</summary>
    public void AddPort(bool requiresClientCertificate) =>
        _doAllPortsRequireCertificates = requiresClientCertificate && _doAllPortsRequireCertificates != false;

    /// <summary>Records that the application's endpoints serve the API, although the API has a port of its own.</summary>
    public void AddApplicationEndpoints() => (_doAllPortsRequireCertificates, _remedy) = (false, SharedEndpointsRemedy);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        TaskCompletionSource applicationStarted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using (lifetime.ApplicationStarted.Register(applicationStarted.SetResult))
            await applicationStarted.Task.WaitAsync(stoppingToken).ConfigureAwait(false);
        if (_doAllPortsRequireCertificates == true || !EndpointAuthorizationInspector.HasUnprotectedEndpoint(services, this))
            return;
        while (!store.Completion.IsCompleted)
        {
            try
            {
                // Catch up first, because a lagging member may not know yet that authentication is enabled.
                await store.ReadBarrierAsync(stoppingToken).ConfigureAwait(false);
                if (!authStore.Current.Enabled)
                    ApiLog.Open(logger, _remedy);
                return;
            }
            catch (RaftKvException)
            {
                // The store reports its own failures, so just retry.
                await Task.Delay(RetryDelay, time, stoppingToken).ConfigureAwait(false);
            }
        }
    }
}
