using System.Diagnostics.Metrics;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Queues;

/// <summary>Polls a queue's status for the meter <c>RaftKv.Queues</c>, and stores the queue's name for the console.</summary>
/// <remarks>An empty queue is watched instead, so that it costs no requests.</remarks>
internal sealed class QueueMetrics(IKeyValueStore store, string? storeKey, string queueName, WorkPrefix prefix, TimeProvider time, ILogger logger)
    : BackgroundService
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    private readonly StoreFailureLogFilter _logFilter = new(store);
    private QueueStatus? _status;

    /// <summary>Whether a handler of the queue starts in this process.</summary>
    public bool HasHandler { get; init; }

    /// <summary>The last status, or null while it cannot be read.</summary>
    public QueueStatus? Status => Volatile.Read(ref _status);

    /// <summary>Measures the queue until the token is canceled.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        StoreProbe probe = CoordinationServices.GetOrCreateFor(store).Probes.Current;
        QueueKeyLayout keyLayout = new(queueName);
        TraceSuppressor.Suppress();
        using TaggedMeter meter = new("RaftKv.Queues");
        meter.CreateObservableGauge("raftkv.queue.depth", () => Observe(static status => status.Depth), "{item}");
        meter.CreateObservableGauge("raftkv.queue.ready", () => Observe(static status => status.Ready), "{item}");
        meter.CreateObservableGauge("raftkv.queue.oldest.age", () => Observe(static status => status.OldestAge?.TotalSeconds), "s");
        meter.CreateObservableGauge("raftkv.queue.dead_letters", () => Observe(static status => status.DeadLetters), "{item}");
        meter.CreateObservableGauge("raftkv.queue.waiting.age", () => Observe(static status => status.OldestWaitingAge?.TotalSeconds), "s");
        meter.CreateObservableGauge("raftkv.queue.blocked_groups", () => Observe(static status => status.BlockedGroupCount), "{group}");
        Task stopTask = Task.Delay(Timeout.InfiniteTimeSpan, time, stoppingToken);
        for (bool isRegistered = false, isHandlerStarting = HasHandler; !stoppingToken.IsCancellationRequested;)
        {
            try
            {
                QueueStatus status = await store.Queues.GetStatusAsync(queueName, isHandlerStarting, stoppingToken).ConfigureAwait(false);
                isHandlerStarting = false;
                Volatile.Write(ref _status, status);
                isRegistered = isRegistered || await TryRegisterQueueNameAsync(LogFailure, stoppingToken).ConfigureAwait(false);
                if (isRegistered)
                    _logFilter.Reset();
                await Task.Delay(PollInterval, time, CancellationToken.None).WaitAsync(stoppingToken).ConfigureAwait(false);
                if (status.Depth == 0 && isRegistered)
                    await WaitForChangeOrOutageAsync(keyLayout, status.Revision, probe, stoppingToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure)
            {
                Volatile.Write(ref _status, null);
                await probe.WaitUntilAvailableAsync(keyLayout.PausedKey, PollInterval, () => LogFailure(failure), stopTask).ConfigureAwait(false);
            }
        }

        void LogFailure(Exception failure)
        {
            if (_logFilter.ShouldLog(failure, probe))
                QueueLog.NotMeasured(logger, queueName, failure.Message);
        }
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        DocumentGenerationDetector.IsGenerating ? Task.CompletedTask : RunAsync(stoppingToken);

    // The put has no condition, because that would need read permission too. The queue is measured even if it fails.
    private async Task<bool> TryRegisterQueueNameAsync(Action<Exception> logFailure, CancellationToken cancellationToken)
    {
        try
        {
            await store.PutAsync(prefix.Queues + queueName, "", cancellationToken: cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception failure) when (failure is RaftKvException or InvalidRequestException)
        {
            logFailure(failure);
            return false;
        }
    }

    // A watch is silent during an outage. One probe for all queues of the process detects that.
    private async Task WaitForChangeOrOutageAsync(QueueKeyLayout keyLayout, long revision, StoreProbe probe, CancellationToken stoppingToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        Task changeTask = KeyChangeWaiter.WaitForChangeAsync(store, keyLayout.WatchedRange, revision, onlyDeletes: false, cancellation.Token)
            .AsTask();
        while (probe.JoinNextAsync(keyLayout.PausedKey, PollInterval) is var probeTask
            && await Task.WhenAny(changeTask, probeTask).ConfigureAwait(false) == probeTask)
        {
            if (await probeTask.ConfigureAwait(false))
                continue;
            cancellation.Cancel();
            await changeTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new RaftKvException("The cluster does not respond.", WriteOutcome.NotApplied) { Error = RaftKvError.Timeout };
        }
        await changeTask.ConfigureAwait(false);
    }

    // While the status cannot be read, nothing is reported, because an old value would look healthy.
    private IEnumerable<Measurement<double>> Observe(Func<QueueStatus, double?> getValue) =>
        Status is { } status && getValue(status) is { } value
            ? [new Measurement<double>(value, new("raftkv.queue", queueName), new("raftkv.store", storeKey ?? ""))]
            : [];
}
