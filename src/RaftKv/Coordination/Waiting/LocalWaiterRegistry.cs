using System.Collections.Concurrent;

namespace RaftKv.Coordination;

/// <summary>This process's keys in wait queues. A waiter behind one of them is notified directly, and needs no watch.</summary>
internal sealed class LocalWaiterRegistry
{
    // By create revision, which is unique to each key.
    private readonly ConcurrentDictionary<long, WaitQueueEntry> _entriesByCreateRevision = new();

    public void Add(WaitQueueEntry entry) => _entriesByCreateRevision[entry.CreateRevision] = entry;

    public void Remove(WaitQueueEntry entry) => _entriesByCreateRevision.TryRemove(entry.CreateRevision, out _);

    /// <summary>Returns the entry that owns a pair, or null if the pair belongs to another process.</summary>
    public WaitQueueEntry? Find(KeyValue pair) => _entriesByCreateRevision.GetValueOrDefault(pair.CreateRevision);
}
