using System.Runtime.CompilerServices;
using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>Adapts a lock or a semaphore of the store to DistributedLock's acquire methods.</summary>
/// <param name="name">The name that the application passed.</param>
/// <param name="acquire">Acquires it within a timeout. Returns null only if other holders kept it for the whole timeout.</param>
internal class DistributedLockAdapter(string name, Func<TimeSpan, CancellationToken, ValueTask<Hold?>> acquire)
{
    public string Name => name;

    public IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        TryAcquireAsync(timeout, cancellationToken).AsTaskInPlace().GetAwaiter().GetResult();

    public IDistributedSynchronizationHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        AcquireAsync(timeout, cancellationToken).AsTaskInPlace().GetAwaiter().GetResult();

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        if (timeout != Timeout.InfiniteTimeSpan)
            ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
        return await acquire(timeout, cancellationToken).InPlace() is { } acquiredLock ? new AcquiredLockHandle(acquiredLock) : null;
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<IDistributedSynchronizationHandle> AcquireAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellationToken).InPlace()
            ?? throw new TimeoutException($"'{name}' could not be acquired within {timeout}.");
}
