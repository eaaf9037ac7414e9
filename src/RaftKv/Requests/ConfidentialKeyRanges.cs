namespace RaftKv;

/// <summary>The set of keys under confidential prefixes, which are hidden from unauthorized users.</summary>
internal sealed class ConfidentialKeyRanges(IEnumerable<string> prefixes)
{
    /// <summary>The default prefix of the data protection keys. It is always hidden, because another application of the cluster may use it.</summary>
    public const string DataProtectionPrefix = "data-protection/";

    // Sorted by start key. Every range has an end, because UTF-8 never contains the byte 255.
    private readonly KeyRange[] _ranges =
    [
        .. prefixes.Select(KeyRange.Prefix)
            .Order(Comparer<KeyRange>.Create(static (left, right) => left.Start.Span.SequenceCompareTo(right.Start.Span))),
    ];

    public static ConfidentialKeyRanges None { get; } = new([]);

    public bool IsEmpty => _ranges.Length == 0;

    public bool Contains(ReadOnlyMemory<byte> key) => _ranges.Any(confidentialRange => confidentialRange.Contains(key.Span));

    public bool Overlaps(KeyRange requestedRange) => _ranges.Any(
        confidentialRange => confidentialRange.Contains(requestedRange.Start.Span) || requestedRange.Contains(confidentialRange.Start.Span));

    /// <summary>Returns the parts of a range that contain no confidential keys, in key order.</summary>
    public IEnumerable<KeyRange> VisibleSubranges(KeyRange requestedRange)
    {
        KeyRange remainingRange = requestedRange;
        foreach (KeyRange confidentialRange in _ranges)
        {
            if (remainingRange.Contains(confidentialRange.Start.Span))
                yield return KeyRange.Between(remainingRange.Start, confidentialRange.Start);
            else if (!confidentialRange.Contains(remainingRange.Start.Span))
                continue;
            remainingRange = remainingRange.End is { } end
                ? KeyRange.Between(confidentialRange.End!.Value, end)
                : KeyRange.From(confidentialRange.End!.Value);
        }
        yield return remainingRange;
    }
}
