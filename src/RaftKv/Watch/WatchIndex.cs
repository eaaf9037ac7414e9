namespace RaftKv.Watch;

/// <summary>
/// Indexes the waiting watches by key, so that the cost of a change depends only on the watches that it matches. Not thread-safe: the hub's lock
/// guards it.
/// </summary>
internal sealed class WatchIndex
{
    private readonly Dictionary<WatchName, WatchGroup> _groups = [];
    private readonly RangeTree _ranges = new();
    private readonly List<WatchGroup> _found = [];

    // The watches that report progress. Every revision wakes them.
    private readonly LinkedList<Watcher> _attentive = new();

    /// <inheritdoc cref="RangeTree.Steps"/>
    public long Steps => _ranges.Steps;

    public void Add(Watcher watcher)
    {
        if (watcher.Options.ReportsProgress)
            _attentive.AddLast(watcher.Place);
        else
            GroupOf(watcher).Watchers.AddLast(watcher.Place);
    }

    /// <summary>Removes a watch, if it is in the index.</summary>
    public void Remove(Watcher watcher)
    {
        if (watcher.Place.List is not { } waiting)
            return;
        waiting.Remove(watcher.Place);
        if (waiting.Count == 0 && waiting != _attentive)
            Remove(_groups[watcher.Name]);
    }

    /// <summary>Removes the watches that a change matches, and advances each to the change's revision.</summary>
    public void Take(WatchEvent change, List<Watcher> taken)
    {
        if (_groups.TryGetValue(WatchName.Of(change.Key), out WatchGroup? single))
            _found.Add(single);
        _ranges.Find(change.Key.Span, _found);
        foreach (WatchGroup group in _found)
            Take(group, change, taken);
        _found.Clear();
    }

    /// <summary>Removes the watches that report progress, and adds them to the list.</summary>
    public void TakeAttentive(List<Watcher> taken)
    {
        taken.AddRange(_attentive);
        _attentive.Clear();
    }

    /// <summary>Removes all watches, and advances each to at least the given revision.</summary>
    public void TakeAll(long revision, List<Watcher> taken)
    {
        int first = taken.Count;
        TakeAttentive(taken);
        foreach (WatchGroup group in _groups.Values)
        {
            taken.AddRange(group.Watchers);
            group.Watchers.Clear();
        }
        foreach (Watcher watcher in taken.Skip(first))
            watcher.Next = Math.Max(watcher.Next, revision);
        _groups.Clear();
        _ranges.Clear();
    }

    private void Take(WatchGroup group, WatchEvent change, List<Watcher> taken)
    {
        for (LinkedListNode<Watcher>? place = group.Watchers.First; place is not null;)
        {
            Watcher watcher = place.Value;
            place = place.Next;
            if (change.Revision < watcher.Next || !watcher.Wants(change))
                continue;
            watcher.Next = change.Revision;
            taken.Add(watcher);
            Remove(watcher);
        }
    }

    private WatchGroup GroupOf(Watcher watcher)
    {
        WatchName name = watcher.Name;
        if (_groups.TryGetValue(name, out WatchGroup? known))
            return known;
        WatchGroup group = new(name, watcher.Keys);
        _groups.Add(name, group);
        if (!name.IsSingle)
            _ranges.Add(group);
        return group;
    }

    private void Remove(WatchGroup group)
    {
        _groups.Remove(group.Name);
        if (!group.Name.IsSingle)
            _ranges.Remove(group);
    }
}
