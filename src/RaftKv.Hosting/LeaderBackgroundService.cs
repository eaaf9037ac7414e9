using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;
using RaftKv.Objects;

namespace RaftKv.Hosting;

/// <summary>A hosted service that runs on one replica of the application at a time. The other replicas stand by.</summary>
/// <remarks>
/// Register it like any hosted service: <c>services.AddHostedService&lt;Invoices&gt;()</c>. Another replica takes over immediately after a graceful
/// shutdown, and after <see cref="TimeToLive"/> if the leader crashes, is paused or loses contact with the cluster. While the cluster is unavailable,
/// the service waits. If <see cref="LeadAsync"/> throws because the cluster is unavailable, or after its leadership has ended, the exception is
/// logged and the replica campaigns again. If it throws because a replicated object has a fault on this replica, the replica leaves the election
/// until the object runs again. Any other exception releases the leadership, and is then handled as in any <see cref="BackgroundService"/>. By
/// default, the application exits with a nonzero code. The next leader may fail in the same way, so catch the failures of the services that you call.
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

    // A pause between leaderships. Without it, work that returns immediately would cause elections as fast as the cluster can write.
    private static readonly TimeSpan DelayBetweenCampaigns = TimeSpan.FromSeconds(1);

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
        if (!gate.AllowsWork($"The leader service {GetType().Name}"))
            return;
        byte[] replicaName = System.Text.Encoding.UTF8.GetBytes($"{Environment.MachineName}/{Environment.ProcessId}");
        HoldOptions options = new() { TimeToLive = TimeToLive, HolderName = GetType().Name };
        CrossAssemblyVersionElection election = new(IsolatedDecorator.Around(Store), ElectionName, replicaName, options);
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await foreach (Leadership leadership in election.LeadAsync(stoppingToken).ConfigureAwait(false))
                {
                    // Pass the leadership on. One that began before the shutdown continues, because draining requests may depend on it.
                    if (gate.StoppingToken.IsCancellationRequested)
                        return;
                    if (!await TryLeadAsync(leadership, gate.Logger).ConfigureAwait(false))
                        break;
                }
            }
            catch (Exception failure) when (ObjectFaultRegistry.FindFaultCheck(failure) is { } faultPersists)
            {
                // Do not stop the host, because the cluster would lose this member's vote. A replica whose object is running takes over the work.
                HostingLog.TurnEnded(gate.Logger, GetType().Name, failure.Message);
                while (faultPersists() && !stoppingToken.IsCancellationRequested)
                    await PauseAsync().ConfigureAwait(false);
            }
            catch (Exception failure) when (IsTransient(failure))
            {
                HostingLog.TurnEnded(gate.Logger, GetType().Name, failure.Message);
            }
            await PauseAsync().ConfigureAwait(false);
        }

        async Task PauseAsync() =>
            await Task.Delay(DelayBetweenCampaigns, TimeProvider.System, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static bool IsTransient(Exception failure) => AttemptOutcome.CausesOf(failure).Any(TransientFailureClassifier.IsTransient);

    private async Task<bool> TryLeadAsync(Leadership leadership, ILogger logger)
    {
        // The application's code may start traces.
        GuardedActivity.Current = null;
        try
        {
            await LeadAsync(leadership, leadership.Lost).ConfigureAwait(false);
            await Task.Delay(DelayBetweenCampaigns, TimeProvider.System, leadership.Lost).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (leadership.Lost.IsCancellationRequested)
        {
            // The leadership has ended. The caller campaigns again.
        }
        catch (Exception failure) when (!leadership.IsHeld && !IsTransient(failure) && ObjectFaultRegistry.FindFaultCheck(failure) is null)
        {
            // gRPC and database drivers report cancellation with their own exception types.
            HostingLog.FailedAfterLeadership(logger, GetType().Name, failure);
            return false;
        }
        return true;
    }
}
