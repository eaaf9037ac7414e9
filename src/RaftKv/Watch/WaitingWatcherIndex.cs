namespace RaftKv.Watch;

/// <summary>
/// Indexes the waiting watches by key, so that the cost of a change depends only on the watches that it matches. Not thread-safe: the hub's lock
/// guards it.
/// </summary>
internal sealed class WaitingWatcherIndex
{
    private readonly Dictionary<WatchRangeKey, KeyRangeWatcherGroup> _groups = [];
    private readonly WatchIntervalTree _intervalTree = new();
    private readonly List<KeyRangeWatcherGroup> _matchingGroups = [];

    // The watches that report progress. Every revision wakes them.
    private readonly LinkedList<Watcher> _progressWatchers = new();

    /// <inheritdoc cref="WatchIntervalTree.VisitedNodeCount"/>
    public long VisitedNodeCount => _intervalTree.VisitedNodeCount;

    public void Add(Watcher watcher)
    {
        if (watcher.Options is { ReportsProgress: true, ProgressDemand: null or { HasWaiters: true } })
            _progressWatchers.AddLast(watcher.WaitListNode);
        else
            GetOrAddGroup(watcher).Watchers.AddLast(watcher.WaitListNode);
    }

    /// <summary>Removes a watch, if it is in the index.</summary>
    public void Remove(Watcher watcher)
    {
        if (watcher.WaitListNode.List is not { } waitingList)
            return;
        waitingList.Remove(watcher.WaitListNode);
        if (waitingList.Count == 0 && waitingList != _progressWatchers)
            Remove(_groups[watcher.RangeKey]);
    }

    /// <summary>Removes the watches that a change matches, and advances each to the change's revision.</summary>
    public void TakeMatching(WatchEvent change, List<Watcher> takenWatchers)
    {
        if (_groups.TryGetValue(WatchRangeKey.Of(change.Key), out KeyRangeWatcherGroup? singleKeyGroup))
            _matchingGroups.Add(singleKeyGroup);
        _intervalTree.CollectGroupsContaining(change.Key.Span, _matchingGroups);
        foreach (KeyRangeWatcherGroup group in _matchingGroups)
            TakeMatching(group, change, takenWatchers);
        _matchingGroups.Clear();
    }

    /// <summary>Removes the watches that report progress, and adds them to the list.</summary>
    public void TakeProgressWatchers(List<Watcher> takenWatchers)
    {
        takenWatchers.AddRange(_progressWatchers);
        _progressWatchers.Clear();
    }

    /// <summary>Removes all watches, and advances each to at least the given revision.</summary>
    public void TakeAll(long revision, List<Watcher> takenWatchers)
    {
        int firstNewIndex = takenWatchers.Count;
        TakeProgressWatchers(takenWatchers);
        foreach (KeyRangeWatcherGroup group in _groups.Values)
        {
            takenWatchers.AddRange(group.Watchers);
            group.Watchers.Clear();
        }
        foreach (Watcher watcher in takenWatchers.Skip(firstNewIndex))
            watcher.NextRevision = Math.Max(watcher.NextRevision, revision);
        _groups.Clear();
        _intervalTree.Clear();
    }

    private void TakeMatching(KeyRangeWatcherGroup group, WatchEvent change, List<Watcher> takenWatchers)
    {
        for (LinkedListNode<Watcher>? node = group.Watchers.First; node is not null;)
        {
            Watcher watcher = node.Value;
            node = node.Next;
            if (change.Revision < watcher.NextRevision || !watcher.Accepts(change))
                continue;
            watcher.NextRevision = change.Revision;
            takenWatchers.Add(watcher);
            Remove(watcher);
        }
    }

    private KeyRangeWatcherGroup GetOrAddGroup(Watcher watcher)
    {
        WatchRangeKey rangeKey = watcher.RangeKey;
        if (_groups.TryGetValue(rangeKey, out KeyRangeWatcherGroup? existingGroup))
            return existingGroup;
        KeyRangeWatcherGroup group = new(rangeKey, watcher.Keys);
        _groups.Add(rangeKey, group);
        if (!rangeKey.IsSingle)
            _intervalTree.Add(group);
        return group;
    }

    private void Remove(KeyRangeWatcherGroup group)
    {
        _groups.Remove(group.RangeKey);
        if (!group.RangeKey.IsSingle)
            _intervalTree.Remove(group);
    }
}
