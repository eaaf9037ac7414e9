namespace RaftKv.Watch;

/// <summary>The waiting watches of one key range, in the order in which they began to wait.</summary>
internal sealed class WatchGroup(WatchName name, KeyRange keys)
{
    public WatchName Name => name;

    public KeyRange Keys => keys;

    public LinkedList<Watcher> Watchers { get; } = new();
}
