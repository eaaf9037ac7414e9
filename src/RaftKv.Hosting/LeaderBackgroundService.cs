using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting;

/// <summary>A hosted service that runs on one replica of the application at a time. The other replicas stand by.</summary>
/// <remarks>
/// Register it like any hosted service: <c>services.AddHostedService&lt;Invoices&gt;()</c>. Another replica takes over immediately after a graceful
/// shutdown, and after <see cref="TimeToLive"/> if the leader crashes, is paused or loses contact with the cluster. While the cluster is unavailable,
/// the service waits. If <see cref="LeadAsync"/> throws because the cluster is unavailable, or after its leadership has ended, the exception is
/// logged and the replica campaigns again. If it throws because a replicated object has a fault on this replica, the replica leaves the election
/// until the object runs again. After any other exception, the replica resigns, logs the exception and reports itself as degraded. It campaigns again
/// after a delay that doubles from 1 s to 30 s. The application keeps running.
/// A timer starts again with each leader, so for periodic work use an <see cref="IScheduledJob"/>.
/// </remarks>
/// <param name="store">The store that runs the election.</param>
public abstract class LeaderBackgroundService(IKeyValueStore store) : BackgroundService
{
    /// <summary>The store that runs the election.</summary>
    protected IKeyValueStore Store { get; } = store;

    /// <summary>The name of the election. Of all services with the same name, one runs at a time.</summary>
    /// <value>Default <c>services/</c> and the type's full name. The assembly versions in the name of a generic type are ignored.</value>
    /// <remarks>
    /// Renaming the class or its namespace changes the default, so the old and the new version both run during the rollout. To prevent that,
    /// override this property with the old name.
    /// </remarks>
    protected virtual string ElectionName => $"services/{GetType().FullName}";

    /// <summary>How long the leadership lasts after the leader crashes or loses contact with the cluster.</summary>
    /// <value>Default 10 s; 100 ms to one day. If it is too short, a failover or a process pause ends the leadership.</value>
    protected virtual TimeSpan TimeToLive => DefaultOptions.TimeToLive;

    private static HoldOptions DefaultOptions { get; } = new();

    /// <inheritdoc/>
    /// <remarks>If the host's shutdown timeout has passed, the service gets two more seconds to pass its leadership on.</remarks>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        await ShutdownLeaseReleaseWaiter.WaitAsync(this).ConfigureAwait(false);
    }

    /// <summary>Does the work while this replica is the leader.</summary>
    /// <param name="leadership">
    /// The leadership. To keep a former leader from writing, use <see cref="Hold.TransactAsync"/> for this store, and pass
    /// <see cref="Hold.FencingToken"/> to other systems.
    /// </param>
    /// <param name="stoppingToken">Canceled when the leadership ends or the application stops, before another replica takes over.</param>
    /// <remarks>If the method returns earlier, the next replica takes over one second later, and this replica campaigns again.</remarks>
    protected abstract Task LeadAsync(Leadership leadership, CancellationToken stoppingToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        BackgroundWorkGate gate = BackgroundWorkGate.Of(Store);
        string workName = $"The leader service {GetType().Name}";
        if (!gate.AllowsWork(workName))
            return;
        byte[] replicaName = System.Text.Encoding.UTF8.GetBytes($"{Environment.MachineName}/{Environment.ProcessId}");
        HoldOptions options = new() { TimeToLive = TimeToLive, HolderName = GetType().Name };
        CrossAssemblyVersionElection election = new(IsolatedDecorator.Around(Store), ElectionName, replicaName, options);
        // The host does not see the service's exceptions, so they must be logged also if the application has created the store itself.
        if (gate.Logger is NullLogger)
            gate = gate with { Logger = StoreContext.Of(Store).Logger };
        LeaderServiceLoop loop = new(GetType().Name, election, LeadAsync, gate, StoreContext.Of(Store).Clock, stoppingToken);
        await LeaderWorkRegistry.Of(Store).RunAsync(workName, loop).ConfigureAwait(false);
        loop.ElectionFailure?.Throw();
    }
}
