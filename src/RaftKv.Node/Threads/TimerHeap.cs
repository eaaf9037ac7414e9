namespace RaftKv.Node.Threads;

/// <summary>A binary heap of timers, with the earliest first. Not thread-safe.</summary>
/// <remarks>
/// Most timers are moved or removed before they are due. <see cref="PriorityQueue{TElement, TPriority}"/> scans all elements for that, and
/// <see cref="SortedSet{T}"/> allocates.
/// </remarks>
internal sealed class TimerHeap
{
    private const int NotScheduled = -1;

    private readonly List<Entry> _entries = [];

    public Entry? Earliest => _entries.Count > 0 ? _entries[0] : null;

    /// <summary>Adds a timer, or moves it if it is already scheduled.</summary>
    public void Schedule(Entry entry, long dueTimestamp)
    {
        entry.DueTimestamp = dueTimestamp;
        if (entry.HeapIndex == NotScheduled)
        {
            entry.HeapIndex = _entries.Count;
            _entries.Add(entry);
        }
        Sift(entry, entry.HeapIndex);
    }

    /// <summary>Removes a timer if it is scheduled.</summary>
    public void Remove(Entry entry)
    {
        if (entry.HeapIndex == NotScheduled)
            return;
        Entry last = _entries[^1];
        _entries.RemoveAt(_entries.Count - 1);
        if (last != entry)
            Sift(last, entry.HeapIndex);
        entry.HeapIndex = NotScheduled;
    }

    // Moves the gap at an index up or down until the entry fits into it.
    private void Sift(Entry entry, int index)
    {
        for (int parent; index > 0 && _entries[parent = (index - 1) / 2].DueTimestamp > entry.DueTimestamp; index = parent)
            Place(_entries[parent], index);
        for (int child; (child = EarlierChildOf(index)) < _entries.Count && _entries[child].DueTimestamp < entry.DueTimestamp; index = child)
            Place(_entries[child], index);
        Place(entry, index);
    }

    private int EarlierChildOf(int index)
    {
        int left = (2 * index) + 1;
        return left + 1 < _entries.Count && _entries[left + 1].DueTimestamp < _entries[left].DueTimestamp ? left + 1 : left;
    }

    private void Place(Entry entry, int index)
    {
        _entries[index] = entry;
        entry.HeapIndex = index;
    }

    /// <summary>The part of a timer that only the heap changes.</summary>
    internal class Entry
    {
        public long DueTimestamp { get; set; }

        public int HeapIndex { get; set; } = NotScheduled;
    }
}
