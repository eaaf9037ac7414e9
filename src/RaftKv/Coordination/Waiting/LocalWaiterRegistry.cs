using System.Collections.Concurrent;

namespace RaftKv.Coordination;

/// <summary>This process's keys in wait queues. A waiter behind one of them is notified directly, and needs no watch.</summary>
internal sealed class LocalWaiterRegistry
{
    // A create revision is unique only within one store, and a decorator may route to several. Lease IDs are random.
    private readonly ConcurrentDictionary<(long CreateRevision, long LeaseId), WaitQueueEntry> _entries = new();

    public void Add(WaitQueueEntry entry) => _entries[(entry.CreateRevision, entry.Lease.Id)] = entry;

    public void Remove(WaitQueueEntry entry) => _entries.TryRemove((entry.CreateRevision, entry.Lease.Id), out _);

    /// <summary>Returns the entry that owns a pair, or null if the pair belongs to another process.</summary>
    public WaitQueueEntry? Find(KeyValue pair) => _entries.GetValueOrDefault((pair.CreateRevision, pair.Lease));
}
