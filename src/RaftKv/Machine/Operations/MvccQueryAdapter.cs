using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Converts between the public API's types and those of the MVCC store.</summary>
internal static class MvccQueryAdapter
{
    private static readonly byte[] UnboundedEnd = [0];

    // The page size of scans that read only keys.
    private const int KeysPerPage = 256;

    // The start and end of an empty range. It is not a zero byte, because that end means an unbounded range.
    private static readonly byte[] EmptyRangeBound = [1];

    /// <summary>A query for pairs that skips counting the rest of the range.</summary>
    public static RangeQuery CreatePageQuery(KeyRange keyRange, long revision, int limit, bool keysOnly, long bytesMax = 0) => new()
    {
        BytesMax = bytesMax,
        Key = EncodeStart(keyRange),
        RangeEnd = EncodeEnd(keyRange),
        Revision = revision,
        Limit = limit,
        KeysOnly = keysOnly,
        SkipsCount = true,
    };

    public static RangeQuery CreateRangeQuery(KeyRange keyRange, RangeOptions options, long bytesMax = 0) => new()
    {
        BytesMax = bytesMax,
        Key = EncodeStart(keyRange),
        RangeEnd = EncodeEnd(keyRange),
        Revision = options.Revision,
        Limit = options.Limit,
        KeysOnly = options.KeysOnly,
        CountOnly = options.CountOnly,
        Target = (RangeTarget)options.SortBy,
        Order = options.Descending ? RangeOrder.Descending : RangeOrder.None,
        ModRevisionMin = options.ModRevisionMin,
        ModRevisionMax = options.ModRevisionMax,
        CreateRevisionMin = options.CreateRevisionMin,
        CreateRevisionMax = options.CreateRevisionMax,
    };

    /// <summary>A query for the next page of a range, in key order.</summary>
    public static RangeQuery CreateNextPageQuery(
        KeyRange remainingRange, RangeOptions options, long limit, bool keysOnly, long bytesMax, Memory<byte> buffer) => new()
    {
        Key = EncodeStart(remainingRange),
        RangeEnd = EncodeEnd(remainingRange),
        Revision = options.Revision,
        Limit = limit,
        BytesMax = bytesMax,
        Buffer = buffer,
        KeysOnly = keysOnly,
        SkipsCount = true,
        ModRevisionMin = options.ModRevisionMin,
        ModRevisionMax = options.ModRevisionMax,
        CreateRevisionMin = options.CreateRevisionMin,
        CreateRevisionMax = options.CreateRevisionMax,
    };

    public static RangeQuery CreateCountQuery(KeyRange keyRange, long revision) =>
        new() { Key = EncodeStart(keyRange), RangeEnd = EncodeEnd(keyRange), Revision = revision, CountOnly = true };

    /// <summary>Enumerates the pairs of a range without their values, in key order. Only one page is in memory at a time.</summary>
    public static IEnumerable<Storage.Mvcc.KeyValue> EnumeratePairsWithoutValues(IStoreView view, KeyRange keyRange, long revision)
    {
        for (KeyRange? remainingRange = keyRange; remainingRange is not null;)
        {
            Storage.Mvcc.RangeResult page = view.Range(CreatePageQuery(remainingRange, revision, KeysPerPage, keysOnly: true));
            foreach (Storage.Mvcc.KeyValue pair in page.Items)
                yield return pair;
            remainingRange = page.More ? remainingRange.RemainderAfter(page.Items[^1].Key) : null;
        }
    }

    /// <summary>Enumerates the pairs that pass the options' filters, without their values, in ascending or descending key order.</summary>
    /// <remarks>The options' limit only sizes the pages.</remarks>
    public static IEnumerable<Storage.Mvcc.KeyValue> EnumerateMatchingKeys(IStoreView view, KeyRange keyRange, RangeOptions options)
    {
        RangeOptions pageOptions = new()
        {
            Revision = options.Revision,
            Limit = Math.Clamp(options.Limit, KeysPerPage / 16, KeysPerPage),
            KeysOnly = true,
            Descending = options.Descending,
            ModRevisionMin = options.ModRevisionMin,
            ModRevisionMax = options.ModRevisionMax,
            CreateRevisionMin = options.CreateRevisionMin,
            CreateRevisionMax = options.CreateRevisionMax,
        };
        for (KeyRange? remainingRange = keyRange; remainingRange is not null;)
        {
            Storage.Mvcc.RangeResult page = view.Range(CreateRangeQuery(remainingRange, pageOptions));
            foreach (Storage.Mvcc.KeyValue pair in page.Items)
                yield return pair;
            remainingRange = !page.More ? null
                : options.Descending ? KeyRange.Between(remainingRange.Start, page.Items[^1].Key)
                : remainingRange.RemainderAfter(page.Items[^1].Key);
        }
    }

    /// <summary>Whether a key exists.</summary>
    public static bool KeyExists(IStoreView view, ReadOnlyMemory<byte> key) => view.GetMetadata(key.Span).Version > 0;

    /// <summary>The newest value of an existing key.</summary>
    public static ReadOnlyMemory<byte> ReadValue(IStoreView view, ReadOnlyMemory<byte> key) =>
        view.Range(new RangeQuery { Key = key }).Items[0].Value;

    /// <summary>The start of a range in the store's encoding.</summary>
    public static ReadOnlyMemory<byte> EncodeStart(KeyRange keyRange) => HasAmbiguousEnd(keyRange) ? EmptyRangeBound : keyRange.Start;

    /// <summary>The end of a range in the store's encoding: empty for a single key, and one zero byte for an unbounded range.</summary>
    public static ReadOnlyMemory<byte> EncodeEnd(KeyRange keyRange)
    {
        if (keyRange.IsSingle)
            return default;
        if (keyRange.End is not { } end)
            return UnboundedEnd;
        return HasAmbiguousEnd(keyRange) ? EmptyRangeBound : end;
    }

    public static RangeResult ToResult(Storage.Mvcc.RangeResult storageResult, long revision) =>
        new() { Revision = revision, Items = ToPairs(storageResult.Items), Count = storageResult.Count, More = storageResult.More };

    public static KeyValue[] ToPairs(IReadOnlyList<Storage.Mvcc.KeyValue> storedPairs)
    {
        KeyValue[] pairs = new KeyValue[storedPairs.Count];
        for (int i = 0; i < pairs.Length; i++)
            pairs[i] = ToPair(storedPairs[i]);
        return pairs;
    }

    public static KeyValue ToPair(Storage.Mvcc.KeyValue storedPair) => new()
    {
        Key = storedPair.Key,
        Value = storedPair.Value,
        CreateRevision = storedPair.CreateRevision,
        ModRevision = storedPair.ModRevision,
        Version = storedPair.Version,
        Lease = storedPair.Lease,
    };

    public static KeyValue ToPair(in KeyValueEntry storedPair) => new()
    {
        Key = storedPair.Key,
        Value = storedPair.Value,
        CreateRevision = storedPair.CreateRevision,
        ModRevision = storedPair.ModRevision,
        Version = storedPair.Version,
        Lease = storedPair.Lease,
    };

    // The store would read such an end as unbounded or as a single key. It sorts at or before every start, so the range is empty.
    private static bool HasAmbiguousEnd(KeyRange keyRange) =>
        !keyRange.IsSingle && keyRange.End is { } end && (end.IsEmpty || (end.Length == 1 && end.Span[0] == 0));
}
