using Medallion.Threading;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Locks;

/// <summary>Implements DistributedLock's lock interface on the store.</summary>
internal sealed class StoreDistributedLock(string name, Func<TimeSpan, CancellationToken, ValueTask<Hold?>> acquire)
    : DistributedLockAdapter(name, acquire), IDistributedLock;
