using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>A segment of a <see cref="ChangeWindow"/>: the changes from one read, or from several small reads.</summary>
internal sealed class WindowPart
{
    // The estimated memory overhead of each change, and of the part itself.
    private const int ObjectBytes = 256;

    // Small reads are merged up to this many changes, so that small writes do not create many parts.
    private const int GatheredMax = 256;

    // Up to this many changes, a linear scan is faster than building an index.
    private const int UnsortedMax = 64;

    private readonly List<WatchEvent> _changes;
    private KeyOrderIndex? _byKey;

    /// <summary>Creates a part from the changes in the revision range [start, end).</summary>
    public WindowPart(ChangeBatch read, long start, long end, WatchCover cover)
    {
        (Start, End, Cover) = (start, end, cover);
        _changes = [.. read.Changes.Where(change => change.Revision < end).Select(WatchEvent.Of)];
        Bytes = ObjectBytes + _changes.Sum(change =>
            ObjectBytes + change.Key.Length + (change.Current?.Value.Length ?? 0L) + (change.Previous?.Value.Length ?? 0L));
    }

    public long Start { get; }

    public long End { get; private set; }

    public long Bytes { get; private set; }

    public WatchCover Cover { get; }

    public IReadOnlyList<WatchEvent> Changes => _changes;

    /// <summary>Merges the following part into this one, if both are small and have the same cover.</summary>
    public bool TryAppend(WindowPart next, long bytesMax)
    {
        bool fits = next._changes.Count == 0 || (_changes.Count + next._changes.Count <= GatheredMax && Bytes + next.Bytes <= bytesMax);
        if (!fits || !ReferenceEquals(Cover, next.Cover))
            return false;
        _changes.AddRange(next._changes);
        (End, Bytes, _byKey) = (next.End, Bytes + next.Bytes - ObjectBytes, next._changes.Count == 0 ? _byKey : null);
        return true;
    }

    /// <summary>Returns the changes in a key range, starting at a revision, in order.</summary>
    public IEnumerable<WatchEvent> Of(KeyRange keys, long from)
    {
        int first = FirstFrom(from);
        int[]? places = _changes.Count - first <= UnsortedMax ? null : (_byKey ??= new(_changes.Count, place => _changes[place].Key)).Find(keys);
        for (int i = places is null ? first : 0; i < (places?.Length ?? _changes.Count); i++)
        {
            WatchEvent change = _changes[places?[i] ?? i];
            if (change.Revision >= from && keys.Contains(change.Key.Span))
                yield return change;
        }
    }

    private int FirstFrom(long revision)
    {
        (int low, int high) = (0, _changes.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _changes[middle].Revision < revision ? (middle + 1, high) : (low, middle);
        }
        return low;
    }
}
