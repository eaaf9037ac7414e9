namespace RaftKv.Storage.Mvcc;

/// <summary>Which part of the change history to read.</summary>
public sealed class ChangeQuery
{
    /// <summary>The first revision to read. It must not be older than the compacted revision.</summary>
    public required long FromRevision { get; init; }

    /// <summary>The key, or the start of the key range, as in <see cref="RangeQuery"/>. Empty means all keys.</summary>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>See <see cref="RangeQuery.RangeEnd"/>.</summary>
    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    /// <summary>Also look up the version before each change.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>
    /// Ends the batch once its keys and values, including previous versions, reach this many bytes; default 1 MiB. A revision is never split.
    /// </summary>
    public long BytesMax { get; init; } = 1 << 20;

    /// <summary>Ends the batch after the current revision once this many changes have been scanned; default 10,000.</summary>
    public int ChangesMax { get; init; } = 10_000;

    /// <summary>
    /// Stop before a revision whose changes would take more memory than this; default no limit. See <see cref="ChangeBatch.IsNextTooLarge"/>.
    /// </summary>
    public long RevisionBytesMax { get; init; } = long.MaxValue;
}
