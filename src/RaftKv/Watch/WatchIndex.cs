namespace RaftKv.Watch;

/// <summary>
/// Indexes the waiting watches by key, so that the cost of a change depends only on the watches that it matches. Not thread-safe: the hub's lock
/// guards it.
/// </summary>
internal sealed class WatchIndex
{
    private readonly Dictionary<WatchRangeKey, WatcherGroup> _groups = [];
    private readonly WatchIntervalTree _ranges = new();
    private readonly List<WatcherGroup> _matches = [];

    // The watches that report progress. Every revision wakes them.
    private readonly LinkedList<Watcher> _progressWatchers = new();

    /// <inheritdoc cref="WatchIntervalTree.VisitedNodeCount"/>
    public long VisitedNodeCount => _ranges.VisitedNodeCount;

    public void Add(Watcher watcher)
    {
        if (watcher.Options.ReportsProgress)
            _progressWatchers.AddLast(watcher.ListNode);
        else
            GetOrAddGroup(watcher).Watchers.AddLast(watcher.ListNode);
    }

    /// <summary>Removes a watch, if it is in the index.</summary>
    public void Remove(Watcher watcher)
    {
        if (watcher.ListNode.List is not { } waiting)
            return;
        waiting.Remove(watcher.ListNode);
        if (waiting.Count == 0 && waiting != _progressWatchers)
            Remove(_groups[watcher.RangeKey]);
    }

    /// <summary>Removes the watches that a change matches, and advances each to the change's revision.</summary>
    public void TakeMatching(WatchEvent change, List<Watcher> taken)
    {
        if (_groups.TryGetValue(WatchRangeKey.Of(change.Key), out WatcherGroup? singleKeyGroup))
            _matches.Add(singleKeyGroup);
        _ranges.Find(change.Key.Span, _matches);
        foreach (WatcherGroup group in _matches)
            TakeMatching(group, change, taken);
        _matches.Clear();
    }

    /// <summary>Removes the watches that report progress, and adds them to the list.</summary>
    public void TakeProgressWatchers(List<Watcher> taken)
    {
        taken.AddRange(_progressWatchers);
        _progressWatchers.Clear();
    }

    /// <summary>Removes all watches, and advances each to at least the given revision.</summary>
    public void TakeAll(long revision, List<Watcher> taken)
    {
        int first = taken.Count;
        TakeProgressWatchers(taken);
        foreach (WatcherGroup group in _groups.Values)
        {
            taken.AddRange(group.Watchers);
            group.Watchers.Clear();
        }
        foreach (Watcher watcher in taken.Skip(first))
            watcher.NextRevision = Math.Max(watcher.NextRevision, revision);
        _groups.Clear();
        _ranges.Clear();
    }

    private void TakeMatching(WatcherGroup group, WatchEvent change, List<Watcher> taken)
    {
        for (LinkedListNode<Watcher>? node = group.Watchers.First; node is not null;)
        {
            Watcher watcher = node.Value;
            node = node.Next;
            if (change.Revision < watcher.NextRevision || !watcher.Accepts(change))
                continue;
            watcher.NextRevision = change.Revision;
            taken.Add(watcher);
            Remove(watcher);
        }
    }

    private WatcherGroup GetOrAddGroup(Watcher watcher)
    {
        WatchRangeKey rangeKey = watcher.RangeKey;
        if (_groups.TryGetValue(rangeKey, out WatcherGroup? existing))
            return existing;
        WatcherGroup group = new(rangeKey, watcher.Keys);
        _groups.Add(rangeKey, group);
        if (!rangeKey.IsSingle)
            _ranges.Add(group);
        return group;
    }

    private void Remove(WatcherGroup group)
    {
        _groups.Remove(group.RangeKey);
        if (!group.RangeKey.IsSingle)
            _ranges.Remove(group);
    }
}
