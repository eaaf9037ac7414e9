using System.Runtime.CompilerServices;
using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>The handle of an acquired lock or semaphore. Releasing it does not cancel <see cref="HandleLostToken"/>.</summary>
internal sealed class AcquiredLockHandle : IDistributedSynchronizationHandle
{
    private readonly Hold _acquiredLock;
    private readonly CancellationTokenSource _lostSource = new();
    private readonly CancellationTokenRegistration _lockLostCallback;

    public AcquiredLockHandle(Hold acquiredLock)
    {
        _acquiredLock = acquiredLock;
        _lockLostCallback = acquiredLock.Lost.UnsafeRegister(static lostSource => ((CancellationTokenSource)lostSource!).Cancel(), _lostSource);
    }

    // As with DistributedLock's own providers, a handle that is garbage collected releases its lock. Code that kept only the token sees it canceled.
    ~AcquiredLockHandle() =>
        ThreadPool.UnsafeQueueUserWorkItem(static acquiredLock => _ = acquiredLock.DisposeAsync().AsTaskInPlace(), _acquiredLock, preferLocal: false);

    public CancellationToken HandleLostToken => _lostSource.Token;

    public void Dispose()
    {
        GC.SuppressFinalize(this);
        DisposeAsync().AsTaskInPlace().GetAwaiter().GetResult();
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        _lockLostCallback.Unregister();
        await _acquiredLock.DisposeAsync().InPlace();
    }
}
