namespace RaftKv.Storage.Mvcc;

/// <summary>Reads a range that is sorted by something other than ascending key. Ties stay in key order.</summary>
/// <remarks>
/// Memory use depends on the result, not on the range. Pairs beyond the limit are discarded during the scan. Only a bounded amount of values is kept,
/// and the others are read again when needed. A range that is sorted by key is scanned in that order, and only up to the limit.
/// </remarks>
internal sealed class SortedRangeReader(VersionReader versionReader, RangeQuery query, long revision)
{
    // The minimum number of pairs beyond the limit before they are sorted and discarded during the scan.
    private const int ExcessItemsBeforeTrimMin = 64;
    private const long BufferedValueBytesMax = 16 << 20;

    private readonly long _limit = query.Limit > 0 ? query.Limit : long.MaxValue;
    private readonly long _bytesMax = query.BytesMax > 0 ? query.BytesMax : long.MaxValue;

    // The highest ranks so far, at most as many as the limit. A pair with a higher rank comes earlier in the result.
    private PriorityQueue<long, long>? _topRanks;

    public RangeResult Collect(KeyInterval interval)
    {
        bool isSortedByKey = query.Target == RangeTarget.Key;
        var cursor = new RangeAtRevisionCursor(versionReader, interval, revision, isSortedByKey && query.Order == RangeOrder.Descending);
        long valueBytesMax = query.KeysOnly && query.Target != RangeTarget.Value ? 0 : Math.Min(BufferedValueBytesMax, _bytesMax);
        var items = new List<KeyValue>();
        (long keysInRange, long matchCount, long keyBytes, long valueBytes) = (0, 0, 0, 0);
        while (cursor.MoveNext())
        {
            keysInRange++;
            VersionRecord record = cursor.Record;
            if (!query.PassesRevisionFilter(record.ModRevision, record.CreateRevision))
                continue;
            matchCount++;
            if (isSortedByKey && matchCount > _limit)
            {
                keysInRange = RangeKeyCounter.CountAtRevision(versionReader, interval, revision);
                break;
            }
            if (!TryRankWithinLimit(record))
                continue;
            items.Add(versionReader.ToKeyValue(cursor.Key, record, keysOnly: valueBytes + record.ValueLength > valueBytesMax));
            keyBytes += ItemBytesWithoutValue(items[^1]);
            valueBytes += items[^1].Value.Length;
            if ((items.Count - ExcessItemsBeforeTrimMin) / 2 > _limit)
            {
                items = SortAndTake(items, _limit);
                (keyBytes, valueBytes) = (items.Sum(ItemBytesWithoutValue), items.Sum(item => (long)item.Value.Length));
            }
            if ((keyBytes - (ExcessItemsBeforeTrimMin * MvccStore.KeyBytesMax)) / 2 > _bytesMax)
                return TruncatedResult(RangeKeyCounter.CountAtRevision(versionReader, interval, revision));
        }
        List<KeyValue> topItems = isSortedByKey ? items : SortAndTake(items, _limit);
        if (topItems.Sum(item => ItemBytesWithoutValue(item) + (query.KeysOnly ? 0 : item.ValueLength)) > _bytesMax)
            return TruncatedResult(keysInRange);
        bool hasMore = matchCount > _limit;
        return new RangeResult(RevisionStatus.Ok, topItems.ConvertAll<KeyValue>(query.KeysOnly ? WithoutValue : WithValue), keysInRange, hasMore);
    }

    private static RangeResult TruncatedResult(long keysInRange) => new(RevisionStatus.Ok, [], keysInRange, more: true) { IsCut = true };

    private static long ItemBytesWithoutValue(KeyValue item) => RangeResult.PairBytes + item.Key.Length;

    // Returns false if earlier pairs already fill the limit ahead of this one, which then need not be copied.
    private bool TryRankWithinLimit(in VersionRecord record)
    {
        long? number = query.Target switch
        {
            RangeTarget.Version => record.Version,
            RangeTarget.CreateRevision => record.CreateRevision,
            RangeTarget.ModRevision => record.ModRevision,
            _ => null,
        };
        if (number is null || query.Limit <= 0)
            return true;
        long rank = query.Order == RangeOrder.Descending ? number.Value : -number.Value;
        _topRanks ??= new();
        if (_topRanks.Count == _limit)
            return _topRanks.EnqueueDequeue(rank, rank) < rank;
        _topRanks.Enqueue(rank, rank);
        return true;
    }

    private List<KeyValue> SortAndTake(List<KeyValue> items, long countMax)
    {
        int sign = query.Order == RangeOrder.Descending ? -1 : 1;
        Comparer<KeyValue> comparer = Comparer<KeyValue>.Create((left, right) => sign * Compare(left, right));
        try
        {
            return [.. items.Order(comparer).Take((int)Math.Min(items.Count, countMax))];
        }
        catch (InvalidOperationException sortError) when (sortError.InnerException is StorageException storageError)
        {
            // Rethrow the original error, which the sort wrapped because it came from the comparer.
            throw storageError;
        }
    }

    private int Compare(KeyValue left, KeyValue right) => query.Target switch
    {
        RangeTarget.Version => left.Version.CompareTo(right.Version),
        RangeTarget.CreateRevision => left.CreateRevision.CompareTo(right.CreateRevision),
        RangeTarget.ModRevision => left.ModRevision.CompareTo(right.ModRevision),
        RangeTarget.Value => WithValue(left).Value.Span.SequenceCompareTo(WithValue(right).Value.Span),
        _ => left.Key.Span.SequenceCompareTo(right.Key.Span),
    };

    private KeyValue WithValue(KeyValue item)
    {
        if (item.Value.Length == item.ValueLength)
            return item;
        versionReader.PageReader.Pin();
        RangeAtRevisionCursor cursor = versionReader.CreateRangeCursor(new KeyInterval(item.Key, default), revision);
        Invariant.Check(cursor.MoveNext());
        return versionReader.ToKeyValue(cursor.Key, cursor.Record, keysOnly: false);
    }

    private static KeyValue WithoutValue(KeyValue item) => item.Value.IsEmpty
        ? item
        : new(item.Key.ToArray(), default, item.CreateRevision, item.ModRevision, item.Version, item.Lease) { ValueLength = item.ValueLength };
}
