using System.Runtime.CompilerServices;

namespace RaftKv.Coordination;

/// <summary>Distributed locks. A lock excludes other processes that use the same cluster, and other tasks in this process.</summary>
/// <remarks>
/// Waiters acquire a lock in arrival order. Up to 32 waiters per process have a key in the store. Further ones wait in memory, where callers of other
/// processes can overtake them. The keys are stored under <c>name/</c>, as in etcd's <c>concurrency</c> package. If the cluster is unavailable, a
/// call throws <see cref="RaftKvException"/> and the caller does not hold the lock. Any key that the call left behind expires after its time to live.
/// </remarks>
public sealed class Locks
{
    private readonly LockTelemetry _telemetry;
    private readonly Func<string, DistributedWaitQueue> _getWaitQueue;

    internal Locks(LockTelemetry telemetry, Func<string, DistributedWaitQueue> getWaitQueue) =>
        (_telemetry, _getWaitQueue) = (telemetry, getWaitQueue);

    /// <summary>Acquires a lock, and waits if it is taken.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="options">The lock mode, the time to live and the wait timeout.</param>
    /// <param name="cancellationToken">Cancels the wait, and leaves the wait queue.</param>
    /// <remarks>Locks are not reentrant. A holder that acquires its lock again waits for itself until the timeout.</remarks>
    /// <exception cref="RaftKvException">
    /// The lock was not free within <see cref="WaitOptions.WaitTimeout"/> (<see cref="RaftKvError.Timeout"/>), or the cluster is unavailable.
    /// </exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LockHandle> AcquireAsync(string name, LockOptions? options = null, CancellationToken cancellationToken = default)
    {
        LockOptions settings = ValidateOptions(name, options);
        using LockTelemetry.WaitMeasurement measurement = _telemetry.MeasureWait(name);
        (WaitQueueEntry? entry, bool isBlockedLocally) = await WaitToAcquireAsync(name, settings, settings.WaitTimeout, cancellationToken).InPlace();
        measurement.SetResult(entry);
        return entry is null
            ? throw CoordinationRules.TimeoutError($"The lock '{name}' could not be acquired", settings.WaitTimeout, isBlockedLocally)
            : new LockHandle(entry, name, settings.Shared);
    }

    /// <summary>Acquires a lock, or returns null if it is not free within <see cref="WaitOptions.WaitTimeout"/>.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="options">The lock mode, the time to live and the wait timeout.</param>
    /// <param name="cancellationToken">Cancels the wait, and leaves the wait queue.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable, so it is unknown whether the lock is free.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LockHandle?> AcquireOrDefaultAsync(string name, LockOptions? options = null, CancellationToken cancellationToken = default)
    {
        LockOptions settings = ValidateOptions(name, options);
        if (settings.WaitTimeout == TimeSpan.Zero)
            return await TryAcquireAsync(name, settings, cancellationToken).InPlace();
        using LockTelemetry.WaitMeasurement measurement = _telemetry.MeasureWait(name);
        (WaitQueueEntry? entry, _) = await WaitToAcquireAsync(name, settings, settings.WaitTimeout, cancellationToken).InPlace();
        measurement.SetResult(entry);
        return entry is null ? null : new LockHandle(entry, name, settings.Shared);
    }

    /// <summary>Acquires a lock without waiting. Returns null if another caller holds it or is waiting for it.</summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="options">The lock mode and the time to live. <see cref="WaitOptions.WaitTimeout"/> is ignored.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="RaftKvException">The cluster is unavailable.</exception>
    /// <exception cref="InvalidRequestException">An option is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<LockHandle?> TryAcquireAsync(string name, LockOptions? options = null, CancellationToken cancellationToken = default)
    {
        LockOptions settings = ValidateOptions(name, options);
        if (!await _getWaitQueue(name).Reader.CanAcquireImmediatelyAsync(AcquisitionRuleFor(settings), cancellationToken).InPlace())
            return null;
        using LockTelemetry.WaitMeasurement measurement = _telemetry.MeasureWait(name);
        (WaitQueueEntry? entry, _) = await WaitToAcquireAsync(name, settings, TimeSpan.Zero, cancellationToken).InPlace();
        measurement.SetResult(entry);
        return entry is null ? null : new LockHandle(entry, name, settings.Shared);
    }

    private ValueTask<(WaitQueueEntry? WaitEntry, bool IsBlockedLocally)> WaitToAcquireAsync(
        string name, LockOptions settings, TimeSpan timeout, CancellationToken cancellationToken) =>
        _getWaitQueue(name).WaitToAcquireAsync(AcquisitionRuleFor(settings), settings.TimeToLive, timeout, cancellationToken);

    private static AcquisitionRule AcquisitionRuleFor(LockOptions options) => options.Shared ? AcquisitionRule.Shared : AcquisitionRule.Exclusive;

    private static LockOptions ValidateOptions(string name, LockOptions? options)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        LockOptions settings = options ?? LockOptions.Default;
        CoordinationRules.ValidateOptions(settings);
        return settings;
    }
}
