using System.Globalization;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Partitioning;

/// <summary>Runs a replica's partitions under an <see cref="AttemptSupervisor"/>. No failure of the method or the store ends it.</summary>
internal sealed class PartitionHost
{
    private readonly IKeyValueStore _store;
    private readonly TimeSpan _stopTimeout;
    private readonly Func<PartitionOwnership, CancellationToken, Task> _work;
    private readonly AttemptSupervisor _supervisor;
    private StoreProbe? _probe;
    private CancellationToken _abortToken;

    public PartitionHost(
        IKeyValueStore store, PartitionSettings settings, TimeSpan stopTimeout, Func<PartitionOwnership, CancellationToken, Task> work,
        ILogger logger)
    {
        (_store, _stopTimeout, _work) = (store, stopTimeout, work);
        Runner = store.Partitions.CreateRunner(settings, SuperviseAsync, logger);
        _supervisor = new AttemptSupervisor(store, KeyRange.Single(settings.Keys.PausedKey), timeout: null, timeoutMessage: "", Runner.Context.Clock);
    }

    public PartitionRunner Runner { get; }

    /// <param name="stoppingToken">Cancels the methods. The task completes when they have ended.</param>
    /// <param name="abortToken">Releases the partitions whose methods are still running.</param>
    public async Task RunAsync(CancellationToken stoppingToken, CancellationToken abortToken)
    {
        (_probe, _abortToken) = (CoordinationServices.GetOrCreateFor(_store).Probes.Current, abortToken);
        for (RetryBackoff backoff = new(Runner.Context.Clock); !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                await Runner.RunAsync(stoppingToken).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                // An operator can correct the cause, such as a missing permission.
                Runner.Context.RecordWrite(failure);
                await backoff.DelayAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // Returns without an exception if an outage has caused the failure, so that the partition does not count as failing.
    private async Task SuperviseAsync(PartitionOwnership partition, CancellationToken lostToken)
    {
        ILogger logger = Runner.Context.Logger;
        SupervisedAttempt attempt = new()
        {
            WorkId = partition.Index.ToString(CultureInfo.InvariantCulture),
            Hold = partition.WaitEntry,
            Call = _ => BlockingMethodRunner.RunAsync(Runner.Context.Clock, () => _work(partition, lostToken)),
            // A partition has no completion to store.
            Writes = new CompletionTransactionBuilder(),
            TryComplete = static _ => Task.FromResult(true),
            GracePeriodAfterLoss = () => _stopTimeout,
            OnAbandoned = gracePeriod => PartitionLog.Abandoned(logger, partition.Index, partition.Name, gracePeriod),
        };
        AttemptOutcome outcome = await _supervisor
            .RunAsync(attempt, _probe!, reason => PartitionLog.Unavailable(logger, partition.Name, reason, null), drainingToken: default)
            .WaitAsync(_abortToken).ConfigureAwait(false);
        if (outcome.FailureToLog is { } failure && (outcome.Counts || !partition.IsHeld))
            ExceptionDispatchInfo.Throw(failure);
    }
}
