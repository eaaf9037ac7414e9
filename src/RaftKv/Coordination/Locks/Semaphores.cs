using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Distributed semaphores, which limit the number of concurrent holders. Waiters are served in arrival order.</summary>
public sealed class Semaphores
{
    private readonly LockTelemetry _telemetry;
    private readonly Func<string, DistributedWaitQueue> _getWaitQueue;

    internal Semaphores(LockTelemetry telemetry, Func<string, DistributedWaitQueue> getWaitQueue) =>
        (_telemetry, _getWaitQueue) = (telemetry, getWaitQueue);

    /// <summary>Acquires a slot of a semaphore, and waits if none is free.</summary>
    /// <param name="name">The semaphore's name.</param>
    /// <param name="countMax">The maximum number of holders. All callers must pass the same number.</param>
    /// <param name="options">The time to live and the wait timeout.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">
    /// No slot was free within <see cref="WaitOptions.WaitTimeout"/> (<see cref="RaftKvError.Timeout"/>), or the cluster is unavailable.
    /// </exception>
    /// <exception cref="InvalidRequestException">An argument is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<SemaphoreHandle> AcquireAsync(
        string name, int countMax, WaitOptions? options = null, CancellationToken cancellationToken = default) =>
        await AcquireOrDefaultAsync(name, countMax, options, cancellationToken).InPlace()
            ?? throw CoordinationRules.TimeoutError(
                $"No slot of the semaphore '{name}' was free", (options ?? WaitOptions.Default).WaitTimeout, isBlockedLocally: false);

    /// <summary>Acquires a slot of a semaphore, or returns null if none is free within <see cref="WaitOptions.WaitTimeout"/>.</summary>
    /// <param name="name">The semaphore's name.</param>
    /// <param name="countMax">The maximum number of holders. All callers must pass the same number.</param>
    /// <param name="options">The time to live and the wait timeout.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable, so it is unknown whether a slot is free.</exception>
    /// <exception cref="InvalidRequestException">An argument is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<SemaphoreHandle?> AcquireOrDefaultAsync(
        string name, int countMax, WaitOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        CoordinationRules.ValidatePositiveCount(countMax, nameof(countMax));
        WaitOptions settings = options ?? WaitOptions.Default;
        CoordinationRules.ValidateOptions(settings);
        DistributedWaitQueue waitQueue = _getWaitQueue(name);
        AcquisitionRule rule = AcquisitionRule.WithHolderLimit(countMax);
        using LockTelemetry.WaitMeasurement measurement = _telemetry.MeasureWait(name);
        WaitQueueEntry? entry = null;
        // A caller that will not wait reads first, because the key of a refused caller would block the next caller.
        if (settings.WaitTimeout != TimeSpan.Zero || await waitQueue.Reader.CanAcquireImmediatelyAsync(rule, cancellationToken).InPlace())
            (entry, _) = await waitQueue.WaitToAcquireAsync(rule, settings.TimeToLive, settings.WaitTimeout, cancellationToken).InPlace();
        measurement.SetResult(entry);
        return entry is null ? null : new SemaphoreHandle(entry, name);
    }
}
