using System.Diagnostics.Metrics;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Queues;

/// <summary>Polls a queue's status for the meter <c>RaftKv.Queues</c>, and stores the queue's name for the console.</summary>
internal sealed class QueueMetrics(IKeyValueStore store, string? storeKey, string queueName, TimeProvider time, ILogger logger) : BackgroundService
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    private readonly StartupGracePeriod _startupGrace = new(StoreEnvironment.TimeProviderOf(store));
    private QueueStatus? _status;

    /// <summary>The last status, or null while it cannot be read.</summary>
    public QueueStatus? Status => Volatile.Read(ref _status);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return;
        TraceSuppressor.Suppress();
        using Meter meter = new("RaftKv.Queues");
        meter.CreateObservableGauge("raftkv.queue.depth", () => Observe(static status => status.Depth), "{item}");
        meter.CreateObservableGauge("raftkv.queue.ready", () => Observe(static status => status.Ready), "{item}");
        meter.CreateObservableGauge("raftkv.queue.oldest.age", () => Observe(static status => status.OldestAge?.TotalSeconds), "s");
        meter.CreateObservableGauge("raftkv.queue.dead_letters", () => Observe(static status => status.DeadLetters), "{item}");
        string? lastLoggedError = null;
        for (bool isRegistered = false; !stoppingToken.IsCancellationRequested;)
        {
            QueueStatus? status = null;
            try
            {
                status = await store.Queues.GetStatusAsync(queueName, stoppingToken).ConfigureAwait(false);
                if (!isRegistered)
                    await RegisterQueueNameAsync(stoppingToken).ConfigureAwait(false);
                (isRegistered, lastLoggedError) = (true, null);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure)
            {
                if (failure.Message != lastLoggedError && !_startupGrace.Excuses(failure))
                    QueueLog.NotMeasured(logger, queueName, lastLoggedError = failure.Message);
            }
            Volatile.Write(ref _status, status);
            await Task.Delay(PollInterval, time, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RegisterQueueNameAsync(CancellationToken cancellationToken)
    {
        string key = QueueKeyLayout.QueueListPrefix + queueName;
        Transaction putIfAbsent = Transaction.When(Compare.Version(key).Equal(0)).Then(Operation.Put(key, ""));
        await store.TryCommitAsync(putIfAbsent, cancellationToken).ConfigureAwait(false);
    }

    // While the status cannot be read, nothing is reported, because an old value would look healthy.
    private IEnumerable<Measurement<double>> Observe(Func<QueueStatus, double?> getValue) =>
        Status is { } status && getValue(status) is { } value
            ? [new Measurement<double>(value, new("raftkv.queue", queueName), new("raftkv.store", storeKey ?? ""))]
            : [];
}
