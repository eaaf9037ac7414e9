using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>Implements DistributedLock's semaphore interface on the store.</summary>
internal sealed class StoreSemaphore(string name, int maxCount, Func<TimeSpan, CancellationToken, ValueTask<Hold?>> acquire)
    : DistributedLockAdapter(name, acquire), IDistributedSemaphore
{
    public int MaxCount => maxCount;
}
