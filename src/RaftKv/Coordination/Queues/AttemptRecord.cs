using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>How often an item was delivered, and the reason with which the last consumer gave it back, if it gave one.</summary>
internal readonly record struct AttemptRecord(int Count, string? Reason)
{
    private const int ReasonLengthMax = 500;

    /// <summary>A missing record means that the item was never delivered. So does a damaged one, which must not block the queue.</summary>
    public static AttemptRecord Read(KeyValue? pair) =>
        pair?.ValueText.Split('\n', 2) is { } lines && int.TryParse(lines[0], NumberStyles.None, CultureInfo.InvariantCulture, out int count)
            ? new AttemptRecord(count, lines.ElementAtOrDefault(1))
            : default;

    public AttemptRecord Next() => new(Count == int.MaxValue ? Count : Count + 1, Reason: null);

    public byte[] Write() => KeyRange.Bytes(
        Count.ToString(CultureInfo.InvariantCulture) + (Reason is null ? "" : "\n" + string.Concat(Reason.EnumerateRunes().Take(ReasonLengthMax))));
}
