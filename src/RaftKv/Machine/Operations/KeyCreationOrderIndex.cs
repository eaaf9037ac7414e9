using RaftKv.Storage.Mvcc;
using Found = RaftKv.Storage.Mvcc.RangeResult;

namespace RaftKv.Machine;

/// <summary>
/// Serves reads of the oldest or newest few keys of a large range without scanning it. Each waiter for a lock makes such reads to find its
/// predecessor, so with scans the cost of a wait queue would be quadratic.
/// </summary>
/// <remarks>
/// This is a cache for one store. It keeps the keys of recently queried ranges sorted by create revision, and updates them from the history at the
/// next query. An update never visits more changes than the range has keys. Beyond that, the range is scanned again.
/// </remarks>
internal sealed class KeyCreationOrderIndex
{
    // Smaller ranges are scanned.
    private const int IndexedKeysMin = 128;

    // The memory limit for all ranges together, which is enough for about 25,000 lock keys.
    private const long IndexBytesMax = 4 << 20;
    private const int OverheadBytesPerKey = 128;

    private readonly Lock _lock = new();

    // The least recently used range is first.
    private readonly List<IndexedRange> _indexedRanges = [];

    /// <summary>How many keys and changes have been visited to build and update the index.</summary>
    public long VisitedKeyAndChangeCount { get; private set; }

    /// <summary>Returns the same result as the snapshot would, or null if the index cannot serve the query.</summary>
    public Found? TryReadRange(MvccReadTransaction snapshot, RangeQuery query)
    {
        if (query is not { Target: RangeTarget.CreateRevision, Limit: > 0, Revision: <= 0, CountOnly: false, ModRevisionMin: 0, ModRevisionMax: 0 }
            || query.CreateRevisionMin < 0 || query.CreateRevisionMax < 0)
            return null;
        long rangeKeyCount = snapshot.Range(new RangeQuery { Key = query.Key, RangeEnd = query.RangeEnd, CountOnly = true }).Count;
        if (rangeKeyCount < IndexedKeysMin || query.Limit >= rangeKeyCount
            || rangeKeyCount * (OverheadBytesPerKey + query.Key.Length) > IndexBytesMax)
            return null;
        byte[][] matchingKeys;
        lock (_lock)
        {
            if (UpdateIndexedRange(snapshot, query, rangeKeyCount) is not { } indexedRange)
                return null;
            matchingKeys = [.. indexedRange.KeysCreatedBetween(query.CreateRevisionMin, query.CreateRevisionMax).Take((int)query.Limit + 1)];
        }
        List<Storage.Mvcc.KeyValue> pairs = [];
        long bytesLeft = query.BytesMax > 0 ? query.BytesMax : long.MaxValue;
        foreach (byte[] key in matchingKeys.Take((int)query.Limit))
        {
            pairs.Add(snapshot.Range(new RangeQuery { Key = key, KeysOnly = query.KeysOnly }).Items[0]);
            if ((bytesLeft -= Found.PairBytes + key.Length + pairs[^1].Value.Length) < 0)
                return null;
        }
        return new Found(RevisionStatus.Ok, pairs, rangeKeyCount, more: matchingKeys.Length > query.Limit);
    }

    // Returns the range as of the snapshot. Returns null if it is too large, or if a concurrent read has moved it to a newer revision.
    private IndexedRange? UpdateIndexedRange(MvccReadTransaction snapshot, RangeQuery query, long rangeKeyCount)
    {
        IndexedRange? indexedRange = _indexedRanges.Find(cachedRange => cachedRange.Matches(query));
        if (indexedRange?.Revision > snapshot.Revision)
            return null;
        if (indexedRange is not null)
            _indexedRanges.Remove(indexedRange);
        if (indexedRange is null || !TryApplyChanges(snapshot, indexedRange, rangeKeyCount) || indexedRange.Count != rangeKeyCount)
            indexedRange = BuildIndexedRange(snapshot, query);
        if (indexedRange.SizeBytes > IndexBytesMax)
            return null;
        indexedRange.Revision = snapshot.Revision;
        _indexedRanges.Add(indexedRange);
        for (long indexBytes =
            _indexedRanges.Sum(static cachedRange => cachedRange.SizeBytes); indexBytes > IndexBytesMax; _indexedRanges.RemoveAt(0))
            indexBytes -= _indexedRanges[0].SizeBytes;
        return indexedRange;
    }

    private bool TryApplyChanges(MvccReadTransaction snapshot, IndexedRange indexedRange, long changesMax)
    {
        if (indexedRange.Revision < snapshot.CompactedRevision)
            return false;
        long visitedCountMax = VisitedKeyAndChangeCount + changesMax;
        if (indexedRange.Revision < snapshot.Revision)
        {
            snapshot.VisitChanges(indexedRange.Revision + 1, (revision, kind, key) =>
            {
                if (indexedRange.Keys.Contains(key))
                    indexedRange.ApplyChange(kind, key.ToArray(), revision);
                return ++VisitedKeyAndChangeCount < visitedCountMax;
            });
        }
        return VisitedKeyAndChangeCount < visitedCountMax;
    }

    private IndexedRange BuildIndexedRange(MvccReadTransaction snapshot, RangeQuery query)
    {
        KeyRange keyRange = query.RangeEnd.Span is [0] ? KeyRange.From(query.Key) : KeyRange.Between(query.Key, query.RangeEnd);
        IndexedRange indexedRange = new(keyRange, query.Order == RangeOrder.Descending ? -1 : 1);
        foreach (Storage.Mvcc.KeyValue pair in MvccQueryAdapter.EnumeratePairsWithoutValues(new SnapshotView(snapshot), keyRange, revision: 0)
            .TakeWhile(_ => indexedRange.SizeBytes <= IndexBytesMax))
        {
            indexedRange.ApplyChange(ChangeKind.Put, pair.Key.ToArray(), pair.CreateRevision);
            VisitedKeyAndChangeCount++;
        }
        return indexedRange;
    }

    // The sign is -1 for descending order. Keys with the same create revision are in ascending order either way, as in a scan.
    private sealed class IndexedRange(KeyRange keyRange, int sortDirection)
    {
        private static readonly Comparer<byte[]> KeyOrder = Comparer<byte[]>.Create(static (left, right) => left.AsSpan().SequenceCompareTo(right));

        private readonly SortedDictionary<byte[], long> _ranksByKey = new(KeyOrder);
        private readonly SortedSet<(long Rank, byte[] Key)> _keysByRank = new(Comparer<(long Rank, byte[] Key)>.Create(
            static (left, right) => left.Rank != right.Rank ? left.Rank.CompareTo(right.Rank) : KeyOrder.Compare(left.Key, right.Key)));

        public KeyRange Keys => keyRange;

        public long Revision { get; set; }

        public long SizeBytes { get; private set; }

        public int Count => _ranksByKey.Count;

        public bool Matches(RangeQuery query) => (query.Order == RangeOrder.Descending) == (sortDirection < 0)
            && query.Key.Span.SequenceEqual(keyRange.Start.Span) && query.RangeEnd.Span.SequenceEqual(MvccQueryAdapter.EncodeEnd(keyRange).Span);

        public void ApplyChange(ChangeKind kind, byte[] key, long revision)
        {
            if (kind == ChangeKind.Put && _ranksByKey.TryAdd(key, sortDirection * revision))
            {
                _keysByRank.Add((sortDirection * revision, key));
                SizeBytes += OverheadBytesPerKey + key.Length;
            }
            else if (kind == ChangeKind.Delete && _ranksByKey.Remove(key, out long rank))
            {
                _keysByRank.Remove((rank, key));
                SizeBytes -= OverheadBytesPerKey + key.Length;
            }
        }

        // A revisionMax of 0 means no upper bound.
        public IEnumerable<byte[]> KeysCreatedBetween(long revisionMin, long revisionMax)
        {
            long effectiveRevisionMax = revisionMax == 0 ? Revision : Math.Min(revisionMax, Revision);
            (long firstRank, long lastRank) = sortDirection > 0 ? (revisionMin, effectiveRevisionMax) : (-effectiveRevisionMax, -revisionMin);
            return firstRank > lastRank ? [] : _keysByRank.GetViewBetween((firstRank, []), (lastRank + 1, [])).Select(static entry => entry.Key);
        }
    }
}
