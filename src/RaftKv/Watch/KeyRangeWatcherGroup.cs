namespace RaftKv.Watch;

/// <summary>The waiting watches of one key range, in the order in which they began to wait.</summary>
internal sealed class KeyRangeWatcherGroup(WatchRangeKey rangeKey, KeyRange keys)
{
    public WatchRangeKey RangeKey => rangeKey;

    public KeyRange Keys => keys;

    public LinkedList<Watcher> Watchers { get; } = new();
}
