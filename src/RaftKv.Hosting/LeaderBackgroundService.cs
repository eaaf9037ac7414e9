using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Objects;

namespace RaftKv.Hosting;

/// <summary>A hosted service that runs on one instance of the application at a time; the others stand by.</summary>
/// <remarks>
/// Added as any other: <c>services.AddHostedService&lt;Invoices&gt;()</c>. When the instance stops, hangs or cannot reach the cluster, another one
/// takes over: at once when it stops in order, else after <see cref="TimeToLive"/>. While the cluster cannot be asked the service waits; if
/// <see cref="LeadAsync"/> fails for that reason, only the turn ends. Whatever else it throws is handled as with any
/// <see cref="BackgroundService"/>, after another instance was let in. If it fails because a replicated object has a fault on this instance,
/// the instance leaves the election until the object runs again.
/// </remarks>
/// <param name="store">The store through which the instances agree.</param>
public abstract class LeaderBackgroundService(IKeyValueStore store) : BackgroundService
{
    /// <summary>The store through which the instances agree.</summary>
    protected IKeyValueStore Store { get; } = store;

    /// <summary>The name of the election: instances of one name take turns.</summary>
    /// <value>Default <c>services/</c> and the type's full name. The assembly versions in the name of a generic type are ignored.</value>
    protected virtual string ElectionName => $"services/{GetType().FullName}";

    /// <summary>How long an instance that is silent keeps the others out.</summary>
    /// <value>Default 10 s; 100 ms to a day. Too short: an election or a pause of the process costs the turn.</value>
    protected virtual TimeSpan TimeToLive => Usual.TimeToLive;

    // Work that is over at once would make the turns follow each other as fast as the cluster writes.
    private static readonly TimeSpan TurnMin = TimeSpan.FromSeconds(1);

    private static HoldOptions Usual { get; } = new();

    /// <summary>Does the work, while this instance is the one.</summary>
    /// <param name="leadership">
    /// The turn: what must not be written by two carries its <see cref="Hold.FencingToken"/>, or goes through <see cref="Hold.TransactAsync"/>.
    /// </param>
    /// <param name="stoppingToken">Cancelled when the turn is over or the application stops, before another instance begins.</param>
    /// <remarks>When it returns before that, the turn goes to the next instance a second later, and this one stands in the line again.</remarks>
    protected abstract Task LeadAsync(Leadership leadership, CancellationToken stoppingToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        byte[] instance = System.Text.Encoding.UTF8.GetBytes($"{Environment.MachineName}/{Environment.ProcessId}");
        VersionedElection election = new(Store, ElectionName, instance, new HoldOptions { TimeToLive = TimeToLive });
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await foreach (Leadership turn in election.LeadAsync(stoppingToken).ConfigureAwait(false))
                    await TakeTurnAsync(turn).ConfigureAwait(false);
            }
            catch (Exception failed) when (ObjectFaults.Find(failed) is { } persists)
            {
                // Ending the host would take this member's vote with it. A replica whose object runs takes the job.
                HostingLog.TurnEnded(StoreLoggers.Of(Store), GetType().Name, failed.Message);
                do
                    await Task.Delay(TurnMin, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                while (persists() && !stoppingToken.IsCancellationRequested);
            }
            catch (Exception failed) when (Outages.IsPassing(Store, failed))
            {
                HostingLog.TurnEnded(StoreLoggers.Of(Store), GetType().Name, failed.Message);
                await Task.Delay(TurnMin, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task TakeTurnAsync(Leadership turn)
    {
        try
        {
            await LeadAsync(turn, turn.Lost).ConfigureAwait(false);
            await Task.Delay(TurnMin, turn.Lost).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (turn.Lost.IsCancellationRequested)
        {
            // The turn is over; the next one comes.
        }
    }
}
