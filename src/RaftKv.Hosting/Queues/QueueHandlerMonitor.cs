using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Queues;

/// <summary>Logs what happens to a queue's handler on this replica outside its attempts, and keeps what the health check needs.</summary>
internal sealed class QueueHandlerMonitor(IKeyValueStore store, string queueName, QueueHandlerOptions options, TimeProvider clock, ILogger logger)
    : IQueueDispatchObserver
{
    private readonly StoreFailureLogFilter _logFilter = new(store);
    private volatile string? _storeError;

    public QueueHandlerOptions Options => options;

    public AttemptSupervisor Supervisor { get; } = new(
        store, new QueueKeyLayout(queueName).PausedKey, options.Timeout, $"The handler did not finish within its Timeout of {options.Timeout}.",
        clock);

    /// <summary>The back-off that the process shares. The worker sets it when it starts.</summary>
    public StoreProbe? Probe { get; set; }

    /// <summary>Why this replica cannot take items, or null if it can.</summary>
    public string? StoreError => _storeError;

    public void OnDeadLettered(string id, DeliveryAttemptRecord record) => QueueLog.Exhausted(logger, id, queueName, record.Count, record.Reason);

    public void OnDelayedAfterCrash(string id, int attempt, TimeSpan delay) => QueueLog.Unfinished(logger, id, queueName, attempt, delay);

    public void OnUncounting(string id, int attempt) => QueueLog.Uncounted(logger, id, queueName, attempt);

    public void OnStoreFailure(Exception? failure)
    {
        _storeError = failure?.Message;
        if (failure is null)
            _logFilter.Reset();
        else
            LogStoreFailure(failure);
    }

    /// <summary>Logs an outage once for the process, and any other reason once for the queue.</summary>
    public void LogStoreFailure(Exception failure)
    {
        if (_logFilter.ShouldLog(failure, Probe))
            LogOutage(failure.Message);
    }

    public void LogOutage(string reason) => QueueLog.Unavailable(logger, queueName, reason);
}
