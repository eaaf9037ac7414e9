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
    private const long BytesMax = 4 << 20;
    private const int BytesPerKey = 128;

    private readonly Lock _lock = new();

    // The least recently used range is first.
    private readonly List<IndexedRange> _ranges = [];

    /// <summary>How many keys and changes have been visited to build and update the index.</summary>
    public long VisitedKeyAndChangeCount { get; private set; }

    /// <summary>Returns the same result as the snapshot would, or null if the index cannot serve the query.</summary>
    public Found? TryReadRange(MvccReadTransaction snapshot, RangeQuery query)
    {
        if (query is not { Target: RangeTarget.CreateRevision, Limit: > 0, Revision: <= 0, CountOnly: false, ModRevisionMin: 0, ModRevisionMax: 0 }
            || query.CreateRevisionMin < 0 || query.CreateRevisionMax < 0)
            return null;
        long count = snapshot.Range(new RangeQuery { Key = query.Key, RangeEnd = query.RangeEnd, CountOnly = true }).Count;
        if (count < IndexedKeysMin || query.Limit >= count || count * (BytesPerKey + query.Key.Length) > BytesMax)
            return null;
        byte[][] keys;
        lock (_lock)
        {
            if (UpdateIndexedRange(snapshot, query, count) is not { } range)
                return null;
            keys = [.. range.KeysCreatedBetween(query.CreateRevisionMin, query.CreateRevisionMax).Take((int)query.Limit + 1)];
        }
        List<Storage.Mvcc.KeyValue> pairs = [];
        long bytesLeft = query.BytesMax > 0 ? query.BytesMax : long.MaxValue;
        foreach (byte[] key in keys.Take((int)query.Limit))
        {
            pairs.Add(snapshot.Range(new RangeQuery { Key = key, KeysOnly = query.KeysOnly }).Items[0]);
            if ((bytesLeft -= Found.PairBytes + key.Length + pairs[^1].Value.Length) < 0)
                return null;
        }
        return new Found(RevisionStatus.Ok, pairs, count, more: keys.Length > query.Limit);
    }

    // Returns the range as of the snapshot. Returns null if it is too large, or if a concurrent read has moved it to a newer revision.
    private IndexedRange? UpdateIndexedRange(MvccReadTransaction snapshot, RangeQuery query, long count)
    {
        IndexedRange? range = _ranges.Find(cached => cached.Matches(query));
        if (range?.Revision > snapshot.Revision)
            return null;
        if (range is not null)
            _ranges.Remove(range);
        if (range is null || !TryApplyChanges(snapshot, range, count) || range.Count != count)
            range = Scan(snapshot, query);
        if (range.SizeBytes > BytesMax)
            return null;
        range.Revision = snapshot.Revision;
        _ranges.Add(range);
        for (long bytes = _ranges.Sum(static cached => cached.SizeBytes); bytes > BytesMax; _ranges.RemoveAt(0))
            bytes -= _ranges[0].SizeBytes;
        return range;
    }

    private bool TryApplyChanges(MvccReadTransaction snapshot, IndexedRange range, long changesMax)
    {
        if (range.Revision < snapshot.CompactedRevision)
            return false;
        long visitedCountMax = VisitedKeyAndChangeCount + changesMax;
        if (range.Revision < snapshot.Revision)
        {
            snapshot.VisitChanges(range.Revision + 1, (revision, kind, key) =>
            {
                if (range.Keys.Contains(key))
                    range.Apply(kind, key.ToArray(), revision);
                return ++VisitedKeyAndChangeCount < visitedCountMax;
            });
        }
        return VisitedKeyAndChangeCount < visitedCountMax;
    }

    private IndexedRange Scan(MvccReadTransaction snapshot, RangeQuery query)
    {
        KeyRange keys = query.RangeEnd.Span is [0] ? KeyRange.From(query.Key) : KeyRange.Between(query.Key, query.RangeEnd);
        IndexedRange range = new(keys, query.Order == RangeOrder.Descending ? -1 : 1);
        foreach (Storage.Mvcc.KeyValue pair in MvccQueryAdapter.EnumerateKeys(new SnapshotView(snapshot), keys, revision: 0)
            .TakeWhile(_ => range.SizeBytes <= BytesMax))
        {
            range.Apply(ChangeKind.Put, pair.Key.ToArray(), pair.CreateRevision);
            VisitedKeyAndChangeCount++;
        }
        return range;
    }

    // The sign is -1 for descending order. Keys with the same create revision are in ascending order either way, as in a scan.
    private sealed class IndexedRange(KeyRange keys, int sortDirection)
    {
        private static readonly Comparer<byte[]> KeyOrder = Comparer<byte[]>.Create(static (left, right) => left.AsSpan().SequenceCompareTo(right));

        private readonly SortedDictionary<byte[], long> _ranksByKey = new(KeyOrder);
        private readonly SortedSet<(long Rank, byte[] Key)> _keysByRank = new(Comparer<(long Rank, byte[] Key)>.Create(
            static (left, right) => left.Rank != right.Rank ? left.Rank.CompareTo(right.Rank) : KeyOrder.Compare(left.Key, right.Key)));

        public KeyRange Keys => keys;

        public long Revision { get; set; }

        public long SizeBytes { get; private set; }

        public int Count => _ranksByKey.Count;

        public bool Matches(RangeQuery query) => (query.Order == RangeOrder.Descending) == (sortDirection < 0)
            && query.Key.Span.SequenceEqual(keys.Start.Span) && query.RangeEnd.Span.SequenceEqual(MvccQueryAdapter.EncodeEnd(keys).Span);

        public void Apply(ChangeKind kind, byte[] key, long revision)
        {
            if (kind == ChangeKind.Put && _ranksByKey.TryAdd(key, sortDirection * revision))
            {
                _keysByRank.Add((sortDirection * revision, key));
                SizeBytes += BytesPerKey + key.Length;
            }
            else if (kind == ChangeKind.Delete && _ranksByKey.Remove(key, out long rank))
            {
                _keysByRank.Remove((rank, key));
                SizeBytes -= BytesPerKey + key.Length;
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
