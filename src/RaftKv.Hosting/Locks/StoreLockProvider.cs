using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>Creates locks and semaphores on a store. A name may be any text. Each kind of primitive has its own namespace.</summary>
internal sealed class StoreLockProvider(IKeyValueStore store)
    : IDistributedLockProvider, IDistributedReaderWriterLockProvider, IDistributedSemaphoreProvider
{
    public IDistributedLock CreateLock(string name) => new StoreDistributedLock(name, CreateAcquireFunction("locks", name, isShared: false));

    public IDistributedReaderWriterLock CreateReaderWriterLock(string name) => new StoreReaderWriterLock(
        new DistributedLockAdapter(name, CreateAcquireFunction("readers-writers", name, isShared: true)),
        new DistributedLockAdapter(name, CreateAcquireFunction("readers-writers", name, isShared: false)));

    public IDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        string key = KeyOf("semaphores", name);
        return new StoreSemaphore(name, maxCount, async (timeout, cancellationToken) =>
            await store.Semaphores.AcquireOrDefaultAsync(key, maxCount, new WaitOptions { WaitTimeout = timeout }, cancellationToken)
                .InPlace());
    }

    private Func<TimeSpan, CancellationToken, ValueTask<Hold?>> CreateAcquireFunction(string keyPrefix, string name, bool isShared)
    {
        string key = KeyOf(keyPrefix, name);
        return async (timeout, cancellationToken) =>
            await store.Locks.AcquireOrDefaultAsync(key, new LockOptions { WaitTimeout = timeout, Shared = isShared }, cancellationToken)
                .InPlace();
    }

    private static string KeyOf(string keyPrefix, string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return $"{keyPrefix}/{Uri.EscapeDataString(name)}";
    }
}
