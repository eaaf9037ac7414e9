using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>A segment of a <see cref="RecentChangeWindow"/>: the changes from one read, or from several small reads.</summary>
internal sealed class ChangeCacheSegment
{
    // The estimated memory overhead of each change, and of the part itself.
    private const int OverheadBytes = 256;

    // Small reads are merged up to this many changes, so that small writes do not create many parts.
    private const int MergedChangesMax = 256;

    // Up to this many changes, a linear scan is faster than building an index.
    private const int LinearScanChangesMax = 64;

    private readonly List<WatchEvent> _changes;
    private ChangesByKeyIndex? _keyIndex;

    /// <summary>Creates a part from the changes in the revision range [start, end).</summary>
    public ChangeCacheSegment(ChangeBatch batch, long startRevision, long endRevisionExclusive, WatchedKeyCoverage coverage)
    {
        (StartRevision, EndRevisionExclusive, Coverage) = (startRevision, endRevisionExclusive, coverage);
        (_changes, SizeBytes) = (new(batch.Changes.Count), OverheadBytes);
        for (int i = 0; i < batch.Changes.Count && batch.Changes[i].Revision < endRevisionExclusive; i++)
        {
            WatchEvent change = WatchEvent.Of(batch.Changes[i]);
            _changes.Add(change);
            SizeBytes += OverheadBytes + change.Key.Length + (change.Current?.Value.Length ?? 0L) + (change.Previous?.Value.Length ?? 0L);
        }
    }

    public long StartRevision { get; }

    public long EndRevisionExclusive { get; private set; }

    public long SizeBytes { get; private set; }

    public WatchedKeyCoverage Coverage { get; }

    public IReadOnlyList<WatchEvent> Changes => _changes;

    /// <summary>Merges the following part into this one, if both are small and have the same cover.</summary>
    public bool TryAppend(ChangeCacheSegment nextSegment, long bytesMax)
    {
        bool fits = nextSegment._changes.Count == 0
            || (_changes.Count + nextSegment._changes.Count <= MergedChangesMax && SizeBytes + nextSegment.SizeBytes <= bytesMax);
        if (!fits || !ReferenceEquals(Coverage, nextSegment.Coverage))
            return false;
        _changes.AddRange(nextSegment._changes);
        (EndRevisionExclusive, SizeBytes, _keyIndex) = (nextSegment.EndRevisionExclusive, SizeBytes + nextSegment.SizeBytes - OverheadBytes,
            nextSegment._changes.Count == 0
            ? _keyIndex
            : null);
        return true;
    }

    /// <summary>Returns the changes in a key range, starting at a revision, in order.</summary>
    public IEnumerable<WatchEvent> ChangesIn(KeyRange keyRange, long fromRevision)
    {
        int firstIndex = LowerBound(fromRevision);
        int[]? matchingIndexes = _changes.Count - firstIndex <= LinearScanChangesMax
            ? null
            : (_keyIndex ??= new(_changes.Count, index => _changes[index].Key)).FindChangeIndexes(keyRange);
        for (int i = matchingIndexes is null ? firstIndex : 0; i < (matchingIndexes?.Length ?? _changes.Count); i++)
        {
            WatchEvent change = _changes[matchingIndexes?[i] ?? i];
            if (change.Revision >= fromRevision && keyRange.Contains(change.Key.Span))
                yield return change;
        }
    }

    private int LowerBound(long revision)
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
