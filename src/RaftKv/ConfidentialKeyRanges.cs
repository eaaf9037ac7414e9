namespace RaftKv;

/// <summary>The set of keys under confidential prefixes, which are hidden from unauthorized users.</summary>
internal sealed class ConfidentialKeyRanges(IEnumerable<string> prefixes)
{
    // Sorted by start key. Every range has an end, because UTF-8 never contains the byte 255.
    private readonly KeyRange[] _ranges =
    [
        .. prefixes.Select(KeyRange.Prefix)
            .Order(Comparer<KeyRange>.Create(static (left, right) => left.Start.Span.SequenceCompareTo(right.Start.Span))),
    ];

    public static ConfidentialKeyRanges None { get; } = new([]);

    public bool IsEmpty => _ranges.Length == 0;

    public bool Contains(ReadOnlyMemory<byte> key) => _ranges.Any(range => range.Contains(key.Span));

    public bool Overlaps(KeyRange keys) => _ranges.Any(range => range.Contains(keys.Start.Span) || keys.Contains(range.Start.Span));

    /// <summary>Returns the parts of a range that contain no confidential keys, in key order.</summary>
    public IEnumerable<KeyRange> VisibleSubranges(KeyRange keys)
    {
        KeyRange remainingRange = keys;
        foreach (KeyRange range in _ranges)
        {
            if (remainingRange.Contains(range.Start.Span))
                yield return KeyRange.Between(remainingRange.Start, range.Start);
            else if (!range.Contains(remainingRange.Start.Span))
                continue;
            remainingRange = remainingRange.End is { } end ? KeyRange.Between(range.End!.Value, end) : KeyRange.From(range.End!.Value);
        }
        yield return remainingRange;
    }
}
