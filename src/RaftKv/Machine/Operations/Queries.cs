using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Translates between the façade's words and the store's.</summary>
internal static class Queries
{
    private static readonly byte[] NoEnd = [0];

    // Keys taken at once where only keys are looked at.
    private const int KeysAtOnce = 256;

    // Where a range that holds nothing begins and ends. Not one zero byte: as an end that would mean that there is none.
    private static readonly byte[] Nowhere = [1];

    /// <summary>Asks for pairs, and not how many more there are.</summary>
    public static RangeQuery Page(KeyRange keys, long revision, int limit, bool keysOnly, long bytesMax = 0) => new()
    {
        BytesMax = bytesMax,
        Key = Start(keys),
        RangeEnd = End(keys),
        Revision = revision,
        Limit = limit,
        KeysOnly = keysOnly,
        SkipsCount = true,
    };

    public static RangeQuery Range(KeyRange keys, RangeOptions options, long bytesMax = 0) => new()
    {
        BytesMax = bytesMax,
        Key = Start(keys),
        RangeEnd = End(keys),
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

    /// <summary>Asks for the next pairs of a range that is read in parts, in the order of keys.</summary>
    public static RangeQuery Part(KeyRange rest, RangeOptions options, long limit, bool keysOnly, long bytesMax, Memory<byte> buffer) => new()
    {
        Key = Start(rest),
        RangeEnd = End(rest),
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

    public static RangeQuery Count(KeyRange keys, long revision) =>
        new() { Key = Start(keys), RangeEnd = End(keys), Revision = revision, CountOnly = true };

    /// <summary>The pairs of a range without their values, in key order; only a few are in memory at once.</summary>
    public static IEnumerable<Storage.Mvcc.KeyValue> Keys(IStoreView view, KeyRange keys, long revision)
    {
        for (KeyRange? rest = keys; rest is not null;)
        {
            Storage.Mvcc.RangeResult page = view.Range(Page(rest, revision, KeysAtOnce, keysOnly: true));
            foreach (Storage.Mvcc.KeyValue pair in page.Items)
                yield return pair;
            rest = page.More ? rest.After(page.Items[^1].Key) : null;
        }
    }

    /// <summary>Whether a key is there.</summary>
    public static bool Has(IStoreView view, ReadOnlyMemory<byte> key) => view.Range(new RangeQuery { Key = key, KeysOnly = true }).Items.Count > 0;

    /// <summary>The newest value of a key that is there.</summary>
    public static ReadOnlyMemory<byte> Value(IStoreView view, ReadOnlyMemory<byte> key) =>
        view.Range(new RangeQuery { Key = key }).Items[0].Value;

    /// <summary>The start of a range as the store writes it.</summary>
    public static ReadOnlyMemory<byte> Start(KeyRange keys) => IsAmbiguous(keys) ? Nowhere : keys.Start;

    /// <summary>The end of a range as the store writes it: none for a single key, one zero byte for no end.</summary>
    public static ReadOnlyMemory<byte> End(KeyRange keys)
    {
        if (keys.IsSingle)
            return default;
        if (keys.End is not { } end)
            return NoEnd;
        return IsAmbiguous(keys) ? Nowhere : end;
    }

    public static RangeResult Result(Storage.Mvcc.RangeResult found, long revision) =>
        new() { Revision = revision, Items = Pairs(found.Items), Count = found.Count, More = found.More };

    public static KeyValue[] Pairs(IReadOnlyList<Storage.Mvcc.KeyValue> found)
    {
        KeyValue[] pairs = new KeyValue[found.Count];
        for (int i = 0; i < pairs.Length; i++)
            pairs[i] = Pair(found[i]);
        return pairs;
    }

    public static KeyValue Pair(Storage.Mvcc.KeyValue found) => new()
    {
        Key = found.Key,
        Value = found.Value,
        CreateRevision = found.CreateRevision,
        ModRevision = found.ModRevision,
        Version = found.Version,
        Lease = found.Lease,
    };

    public static KeyValue Pair(in KeyValueEntry found) => new()
    {
        Key = found.Key,
        Value = found.Value,
        CreateRevision = found.CreateRevision,
        ModRevision = found.ModRevision,
        Version = found.Version,
        Lease = found.Lease,
    };

    // An end that the store would take for none, or for a single key, is at or before every start: the range holds nothing.
    private static bool IsAmbiguous(KeyRange keys) =>
        !keys.IsSingle && keys.End is { } end && (end.IsEmpty || (end.Length == 1 && end.Span[0] == 0));
}
