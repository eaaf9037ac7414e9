namespace RaftKv.Transactions;

/// <summary>The union of several key ranges, stored as disjoint, non-adjacent ranges.</summary>
internal sealed class KeyRangeSet
{
    private readonly SortedSet<KeyRange> _ranges = new(Comparer<KeyRange>.Create((x, y) => KeyBytesComparer.Instance.Compare(x.Start, y.Start)));

    public IReadOnlyCollection<KeyRange> Ranges => _ranges;

    public bool Contains(ReadOnlyMemory<byte> key) => _ranges.Count > 0 && FindRangeAtOrBefore(key) is { } range && range.Contains(key.Span);

    public void Add(KeyRange range)
    {
        if (!range.Contains(range.Start.Span))
            return;
        KeyRange mergedRange = range;
        if (FindRangeAtOrBefore(range.Start) is { } precedingRange && OverlapsOrTouches(precedingRange, range))
            mergedRange = MergeRanges(precedingRange, range);
        while (FindNextRange(mergedRange) is { } followingRange && OverlapsOrTouches(mergedRange, followingRange))
        {
            _ranges.Remove(followingRange);
            mergedRange = MergeRanges(mergedRange, followingRange);
        }
        _ranges.Add(mergedRange);
    }

    private KeyRange? FindRangeAtOrBefore(ReadOnlyMemory<byte> key) => _ranges.GetViewBetween(KeyRange.All, KeyRange.From(key)).Max;

    private KeyRange? FindNextRange(KeyRange range) =>
        _ranges.Count > 0 && KeyBytesComparer.Instance.Compare(_ranges.Max!.Start, range.Start) >= 0
            ? _ranges.GetViewBetween(range, _ranges.Max).Min
            : null;

    // Whether two ranges overlap or touch. The first must not start after the second.
    private static bool OverlapsOrTouches(KeyRange first, KeyRange second) =>
        first.End is not { } firstEnd || KeyBytesComparer.Instance.Compare(firstEnd, second.Start) >= 0;

    private static KeyRange MergeRanges(KeyRange first, KeyRange second)
    {
        if (first.End is not { } firstEnd || second.End is not { } secondEnd)
            return KeyRange.From(first.Start);
        return KeyRange.Between(first.Start, KeyBytesComparer.Instance.Compare(firstEnd, secondEnd) >= 0 ? firstEnd : secondEnd);
    }
}
