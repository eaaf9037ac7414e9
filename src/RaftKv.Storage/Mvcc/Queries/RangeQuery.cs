namespace RaftKv.Storage.Mvcc;

/// <summary>A range read: the keys, the revision, the filters and the order. Ranges follow etcd's conventions.</summary>
public sealed class RangeQuery
{
    /// <summary>The key, or the start of the range. To read all keys, set both this and <see cref="RangeEnd"/> to a single zero byte.</summary>
    public required ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>
    /// The exclusive end of the range. Empty selects only <see cref="Key"/>. A single zero byte selects all keys from <see cref="Key"/> on.
    /// </summary>
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    /// <summary>Revision to read at; 0 or less: the newest.</summary>
    public long Revision { get; init; }

    /// <summary>The maximum number of keys to return; 0 or less means no limit.</summary>
    public long Limit { get; init; }

    /// <summary>
    /// The maximum size of the result, counting keys, values and <see cref="RangeResult.PairBytes"/> per pair; 0 or less means no limit. In key
    /// order, the result has the first pairs that fit, but always at least one pair. In any other order, it has all pairs or none. See
    /// <see cref="RangeResult.IsCut"/>.
    /// </summary>
    public long BytesMax { get; init; }

    /// <summary>
    /// An optional buffer for the pairs of a range in key order. Finish using the pairs before you reuse the buffer. Pairs that do not fit are
    /// allocated separately.
    /// </summary>
    public Memory<byte> Buffer { get; init; }

    /// <summary>Only count; limit and filters are ignored.</summary>
    public bool CountOnly { get; init; }

    /// <summary>
    /// Whether to skip counting the keys beyond the limit, which needs a full scan at a past revision. <see cref="RangeResult.Count"/> is then the
    /// number of returned keys.
    /// </summary>
    public bool SkipsCount { get; init; }

    /// <summary>Leave the values out; <see cref="KeyValue.ValueLength"/> tells how long they are.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Order of the result.</summary>
    public RangeOrder Order { get; init; }

    /// <summary>The field to sort by. The order is ascending unless <see cref="Order"/> specifies otherwise. Ties are in key order.</summary>
    public RangeTarget Target { get; init; }

    /// <summary>Leave out keys last changed before this revision; 0: none.</summary>
    public long ModRevisionMin { get; init; }

    /// <summary>Leave out keys last changed after this revision; 0: none.</summary>
    public long ModRevisionMax { get; init; }

    /// <summary>Leave out keys created before this revision; 0: none.</summary>
    public long CreateRevisionMin { get; init; }

    /// <summary>Leave out keys created after this revision; 0: none.</summary>
    public long CreateRevisionMax { get; init; }

    internal bool HasRevisionFilter => ModRevisionMin != 0 || ModRevisionMax != 0 || CreateRevisionMin != 0 || CreateRevisionMax != 0;

    internal bool HasExplicitSortOrder => Order != RangeOrder.None || Target != RangeTarget.Key;

    internal bool PassesRevisionFilter(long modRevision, long createRevision)
        => (ModRevisionMin == 0 || modRevision >= ModRevisionMin) && (ModRevisionMax == 0 || modRevision <= ModRevisionMax)
        && (CreateRevisionMin == 0 || createRevision >= CreateRevisionMin)
        && (CreateRevisionMax == 0 || createRevision <= CreateRevisionMax);
}

/// <summary>Order of a range.</summary>
public enum RangeOrder
{
    /// <summary>The default order, which is ascending.</summary>
    None = 0,

    /// <summary>Smallest first.</summary>
    Ascending = 1,

    /// <summary>Largest first.</summary>
    Descending = 2,
}

/// <summary>What a range is ordered by.</summary>
public enum RangeTarget
{
    /// <summary>The key's bytes.</summary>
    Key = 0,

    /// <summary>The version.</summary>
    Version = 1,

    /// <summary>The revision at which the key was created.</summary>
    CreateRevision = 2,

    /// <summary>The revision the key was last changed at.</summary>
    ModRevision = 3,

    /// <summary>The value's bytes.</summary>
    Value = 4,
}
