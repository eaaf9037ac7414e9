namespace RaftKv.Transactions;

/// <summary>The union of several key ranges, stored as disjoint, non-adjacent ranges.</summary>
internal sealed class KeyRangeSet
{
    private readonly SortedSet<KeyRange> _ranges = new(Comparer<KeyRange>.Create((x, y) => KeyBytesComparer.Instance.Compare(x.Start, y.Start)));

    public IReadOnlyCollection<KeyRange> Ranges => _ranges;

    public bool Contains(ReadOnlyMemory<byte> key) => _ranges.Count > 0 && AtOrBefore(key) is { } range && range.Contains(key.Span);

    public void Add(KeyRange range)
    {
        if (!range.Contains(range.Start.Span))
            return;
        KeyRange joined = range;
        if (AtOrBefore(range.Start) is { } before && OverlapsOrTouches(before, range))
            joined = Join(before, range);
        while (Next(joined) is { } covered && OverlapsOrTouches(joined, covered))
        {
            _ranges.Remove(covered);
            joined = Join(joined, covered);
        }
        _ranges.Add(joined);
    }

    private KeyRange? AtOrBefore(ReadOnlyMemory<byte> key) => _ranges.GetViewBetween(KeyRange.All, KeyRange.From(key)).Max;

    private KeyRange? Next(KeyRange range) =>
        _ranges.Count > 0 && KeyBytesComparer.Instance.Compare(_ranges.Max!.Start, range.Start) >= 0
            ? _ranges.GetViewBetween(range, _ranges.Max).Min
            : null;

    // Whether two ranges overlap or touch. The first must not start after the second.
    private static bool OverlapsOrTouches(KeyRange first, KeyRange second) =>
        first.End is not { } end || KeyBytesComparer.Instance.Compare(end, second.Start) >= 0;

    private static KeyRange Join(KeyRange first, KeyRange second)
    {
        if (first.End is not { } end || second.End is not { } other)
            return KeyRange.From(first.Start);
        return KeyRange.Between(first.Start, KeyBytesComparer.Instance.Compare(end, other) >= 0 ? end : other);
    }
}
