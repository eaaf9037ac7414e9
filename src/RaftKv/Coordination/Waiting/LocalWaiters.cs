using System.Collections.Concurrent;

namespace RaftKv.Coordination;

/// <summary>This process's keys in wait queues. A waiter behind one of them is notified directly, and needs no watch.</summary>
internal sealed class LocalWaiters
{
    // By create revision, which is unique to each key.
    private readonly ConcurrentDictionary<long, WaitEntry> _places = new();

    public void Add(WaitEntry place) => _places[place.Revision] = place;

    public void Remove(WaitEntry place) => _places.TryRemove(place.Revision, out _);

    /// <summary>Returns the entry that owns a pair, or null if the pair belongs to another process.</summary>
    public WaitEntry? Find(KeyValue pair) => _places.GetValueOrDefault(pair.CreateRevision);
}
