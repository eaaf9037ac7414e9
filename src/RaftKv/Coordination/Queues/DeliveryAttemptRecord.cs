using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>How often an item was delivered, and the reason for which the last consumer abandoned it, if any.</summary>
internal readonly record struct DeliveryAttemptRecord(int Count, string? Reason)
{
    /// <summary>The reason that is stored for an attempt that has ended without one.</summary>
    public const string UnfinishedAttemptReason = "The last attempt did not finish: its consumer crashed, was shut down or released the item.";

    private const int ReasonLengthMax = 500;

    /// <summary>Treats a missing record as never delivered. A damaged record is treated the same way, so that it does not block the queue.</summary>
    public static DeliveryAttemptRecord Decode(KeyValue? pair) =>
        pair?.ValueText.Split('\n', 2) is { } lines && int.TryParse(lines[0], NumberStyles.None, CultureInfo.InvariantCulture, out int count)
            ? new DeliveryAttemptRecord(count, lines.ElementAtOrDefault(1))
            : default;

    public DeliveryAttemptRecord ForNextAttempt() => new(Count == int.MaxValue ? Count : Count + 1, Reason: null);

    public byte[] Encode() => KeyRange.ToUtf8(
        Count.ToString(CultureInfo.InvariantCulture) + (Reason is null ? "" : "\n" + string.Concat(Reason.EnumerateRunes().Take(ReasonLengthMax))));
}
