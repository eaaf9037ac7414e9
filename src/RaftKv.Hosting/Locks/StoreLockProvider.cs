using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>Creates locks and semaphores on a store. A name may be any text. Each kind of primitive has its own namespace.</summary>
internal sealed class StoreLockProvider(IKeyValueStore store)
    : IDistributedLockProvider, IDistributedReaderWriterLockProvider, IDistributedSemaphoreProvider
{
    public IDistributedLock CreateLock(string name) => new StoreLock(name, Locking("locks", name, isShared: false));

    public IDistributedReaderWriterLock CreateReaderWriterLock(string name) => new StoreReaderWriterLock(
        new Claim(name, Locking("readers-writers", name, isShared: true)), new Claim(name, Locking("readers-writers", name, isShared: false)));

    public IDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        string place = Place("semaphores", name);
        return new StoreSemaphore(name, maxCount, async (timeout, cancellationToken) =>
            await store.Semaphores.AcquireOrDefaultAsync(place, maxCount, new WaitOptions { WaitTimeout = timeout }, cancellationToken)
                .InPlace());
    }

    private Func<TimeSpan, CancellationToken, ValueTask<Hold?>> Locking(string kind, string name, bool isShared)
    {
        string place = Place(kind, name);
        return async (timeout, cancellationToken) =>
            await store.Locks.AcquireOrDefaultAsync(place, new LockOptions { WaitTimeout = timeout, Shared = isShared }, cancellationToken)
                .InPlace();
    }

    private static string Place(string kind, string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return $"{kind}/{Uri.EscapeDataString(name)}";
    }
}
