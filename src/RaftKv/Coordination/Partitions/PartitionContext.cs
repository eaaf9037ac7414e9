using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>What a replica keeps for a set of partitions from one lease to the next.</summary>
internal sealed class PartitionContext(
    LeasePool leasePool, PartitionSettings settings, Func<PartitionOwnership, CancellationToken, Task> work, ILogger logger)
{
    private readonly StoreFailureLogFilter _logFilter = new(leasePool.Store);

    // A lease takes all its partitions with it, and one message describes them.
    private readonly LogRateLimiter _lossLogLimiter = new(TimeSpan.FromSeconds(5));
    private volatile string? _readError;
    private volatile string? _writeError;
    private long _claimCount;
    private long _lossCount;
    private long _failureCount;

    public LeasePool LeasePool => leasePool;

    public IKeyValueStore Store => leasePool.Store;

    public TimeProvider Clock => leasePool.TimeProvider;

    public PartitionSettings Settings => settings;

    public Func<PartitionOwnership, CancellationToken, Task> Work => work;

    public ILogger Logger => logger;

    /// <summary>The context in which the application's method runs.</summary>
    public ExecutionContext? CallerContext { get; set; }

    /// <summary>For each partition, the calls of the last ownership in this process, together with the pause after them.</summary>
    public Task?[] LastCalls { get; } = new Task?[settings.Count];

    /// <summary>Why this replica cannot use the store, or null if it can.</summary>
    public string? StoreError => _writeError ?? _readError;

    public long ClaimCount => Interlocked.Read(ref _claimCount);

    public long LossCount => Interlocked.Read(ref _lossCount);

    public long FailureCount => Interlocked.Read(ref _failureCount);

    /// <param name="failure">The failure of a read or the watch, or null after a success.</param>
    public void RecordRead(Exception? failure) => _readError = LogOnce(failure, otherError: _writeError);

    /// <param name="failure">The failure of a write, or null after a success.</param>
    public void RecordWrite(Exception? failure) => _writeError = LogOnce(failure, otherError: _readError);

    public void RecordClaim() => Interlocked.Increment(ref _claimCount);

    public void RecordFailure() => Interlocked.Increment(ref _failureCount);

    public void RecordEnd(int index, HoldEndReason reason)
    {
        if (!reason.IsLoss)
            return;
        Interlocked.Increment(ref _lossCount);
        if (_lossLogLimiter.TryAcquire(Clock))
            PartitionLog.Lost(logger, index, settings.Name, reason.Text);
    }

    private string? LogOnce(Exception? failure, string? otherError)
    {
        if (failure is null && otherError is null)
            _logFilter.Reset();
        else if (failure is not null && _logFilter.ShouldLog(failure))
            PartitionLog.Unavailable(logger, settings.Name, failure.Message, TransientFailureClassifier.IsRequestFailure(failure) ? null : failure);
        return failure?.Message;
    }
}
