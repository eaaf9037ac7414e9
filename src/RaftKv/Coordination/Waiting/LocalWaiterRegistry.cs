using System.Collections.Concurrent;

namespace RaftKv.Coordination;

/// <summary>This process's keys in wait queues. A waiter behind one of them is notified directly, and needs no watch.</summary>
internal sealed class LocalWaiterRegistry
{
    // By create revision, which is unique to each key.
    private readonly ConcurrentDictionary<long, WaitEntry> _entries = new();

    public void Add(WaitEntry entry) => _entries[entry.Revision] = entry;

    public void Remove(WaitEntry entry) => _entries.TryRemove(entry.Revision, out _);

    /// <summary>Returns the entry that owns a pair, or null if the pair belongs to another process.</summary>
    public WaitEntry? Find(KeyValue pair) => _entries.GetValueOrDefault(pair.CreateRevision);
}
