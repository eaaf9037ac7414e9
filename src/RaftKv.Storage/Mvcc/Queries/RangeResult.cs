namespace RaftKv.Storage.Mvcc;

/// <summary>Whether a revision could be read.</summary>
public enum RevisionStatus
{
    /// <summary>The revision is readable.</summary>
    Ok = 0,

    /// <summary>It is older than the compacted revision.</summary>
    Compacted = 1,

    /// <summary>The revision does not exist yet.</summary>
    Future = 2,
}

/// <summary>The result of a range read.</summary>
public sealed class RangeResult
{
    /// <summary>The overhead per pair that counts toward <see cref="RangeQuery.BytesMax"/>, in addition to its key and value.</summary>
    public const int PairBytes = 64;

    internal RangeResult(RevisionStatus status, IReadOnlyList<KeyValue> items, long count, bool more)
    {
        Status = status;
        Items = items;
        Count = count;
        More = more;
    }

    /// <summary>Whether the revision could be read; when not, nothing else is set.</summary>
    public RevisionStatus Status { get; }

    /// <summary>The keys, in the order asked for.</summary>
    public IReadOnlyList<KeyValue> Items { get; }

    /// <summary>Keys in the range at that revision, before limit and filters, unless the query skips counting.</summary>
    public long Count { get; }

    /// <summary>Whether a limit omitted some keys.</summary>
    public bool More { get; }

    /// <summary>Whether <see cref="RangeQuery.BytesMax"/> omitted some keys. If so, <see cref="More"/> is set too.</summary>
    public bool IsCut { get; internal init; }
}
