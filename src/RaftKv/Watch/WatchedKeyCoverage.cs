using RaftKv.Machine;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Watch;

/// <summary>The key range that is read once for all watches. It spans from the lowest to the highest watched key.</summary>
/// <param name="Keys">The keys; null while nothing is watched.</param>
/// <param name="IncludesPreviousValues">Whether previous values are read too.</param>
internal sealed record WatchedKeyCoverage(KeyRange? Keys, bool IncludesPreviousValues)
{
    public static WatchedKeyCoverage None { get; } = new(null, false);

    public bool Covers(Watcher watcher) =>
        (IncludesPreviousValues || !watcher.Options.IncludePrevious) && Keys is not null && Covers(Keys, watcher.Keys);

    /// <summary>Returns the smallest cover that includes both this cover and the watch.</summary>
    public WatchedKeyCoverage ExpandToCover(Watcher watcher) =>
        Covers(watcher)
            ? this
            : new WatchedKeyCoverage(
                SmallestRangeCovering(Keys ?? watcher.Keys, watcher.Keys), IncludesPreviousValues || watcher.Options.IncludePrevious);

    public ChangeQuery CreateChangeQuery(long fromRevision, long bytesMax, long revisionBytesMax) => new()
    {
        FromRevision = fromRevision,
        Key = MvccQueryAdapter.EncodeStart(Keys!),
        RangeEnd = MvccQueryAdapter.EncodeEnd(Keys!),
        WithPrevious = IncludesPreviousValues,
        BytesMax = bytesMax,
        RevisionBytesMax = revisionBytesMax,
    };

    private static bool Covers(KeyRange outer, KeyRange inner) =>
        outer.Start.Span.SequenceCompareTo(inner.Start.Span) <= 0
        && (outer.End is not { } outerEnd || (inner.End is { } end && end.Span.SequenceCompareTo(outerEnd.Span) <= 0));

    private static KeyRange SmallestRangeCovering(KeyRange a, KeyRange b)
    {
        ReadOnlyMemory<byte> start = KeyBytesComparer.Instance.Compare(a.Start, b.Start) <= 0 ? a.Start : b.Start;
        if (a.End is not { } aEnd || b.End is not { } bEnd)
            return KeyRange.From(start);
        return KeyRange.Between(start, KeyBytesComparer.Instance.Compare(aEnd, bEnd) >= 0 ? aEnd : bEnd);
    }
}
