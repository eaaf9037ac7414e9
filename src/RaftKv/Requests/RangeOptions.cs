namespace RaftKv;

/// <summary>Options that filter, sort and limit a range read.</summary>
public sealed class RangeOptions : ReadOptions
{
    internal static new RangeOptions Default { get; } = new();

    /// <summary>The maximum number of keys to return.</summary>
    /// <value>Default 0, for no limit. It must not be negative.</value>
    public int Limit { get; init; }

    /// <summary>Whether to return keys without their values.</summary>
    /// <value>Default false.</value>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to return only the number of keys in the range. The count ignores the limit and the revision filters.</summary>
    /// <value>Default false.</value>
    public bool CountOnly { get; init; }

    /// <summary>The field to sort by. Sorting happens before the limit is applied.</summary>
    /// <value>Default <see cref="SortBy.Key"/>. Any other order reads the whole range, regardless of the limit.</value>
    public SortBy SortBy { get; init; }

    /// <summary>Whether to sort in descending order.</summary>
    /// <value>
    /// Default false. Descending key order stops reading at the limit. In a transaction that also writes, that needs machine format 9.
    /// </value>
    public bool Descending { get; init; }

    /// <summary>Returns only keys that were last modified at or after this revision.</summary>
    /// <value>Default 0, for no filter.</value>
    public long ModRevisionMin { get; init; }

    /// <summary>Returns only keys that were last modified at or before this revision.</summary>
    /// <value>Default 0, for no filter.</value>
    public long ModRevisionMax { get; init; }

    /// <summary>Returns only keys that were created at or after this revision.</summary>
    /// <value>Default 0, for no filter.</value>
    public long CreateRevisionMin { get; init; }

    /// <summary>Returns only keys that were created at or before this revision.</summary>
    /// <value>Default 0, for no filter.</value>
    public long CreateRevisionMax { get; init; }

    internal bool HasNonDefaultOrder => SortBy != SortBy.Key || Descending;

    internal bool HasRevisionFilter => (ModRevisionMin | ModRevisionMax | CreateRevisionMin | CreateRevisionMax) != 0;

    /// <summary>Whether the options use only features of the first state machine format.</summary>
    internal bool FitsFirstMachineFormat => !CountOnly && !HasNonDefaultOrder && !HasRevisionFilter;

    internal bool PassesRevisionFilter(KeyValue pair) => pair.ModRevision >= ModRevisionMin && pair.CreateRevision >= CreateRevisionMin
        && (ModRevisionMax == 0 || pair.ModRevision <= ModRevisionMax)
        && (CreateRevisionMax == 0 || pair.CreateRevision <= CreateRevisionMax);

    /// <summary>
    /// The number of keys that <see cref="KeyValueStore.EnumerateAsync(KeyRange, RangeOptions?, CancellationToken)"/> fetches at a time.
    /// </summary>
    /// <value>Default 1,000; 1 to 100,000. Large values make pages shorter: about 1 MiB, or at most 16 MiB through a client.</value>
    public int PageSize { get; init; } = 1000;
}
