using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>How often an item was delivered, and how the last attempt ended.</summary>
/// <param name="Count">The number of attempts.</param>
/// <param name="Reason">Why the last attempt failed, if that is known.</param>
/// <param name="EndedWithoutReason">Whether the consumer has given the item back without a reason. That proves that it has not crashed.</param>
/// <param name="IsPostponed">Whether the handler has postponed the item, which is no failure.</param>
internal readonly record struct DeliveryAttemptRecord(int Count, string? Reason, bool EndedWithoutReason = false, bool IsPostponed = false)
{
    /// <summary>The reason that the next consumer stores for an attempt that nobody has ended.</summary>
    public const string UnfinishedAttemptReason = "The last attempt did not finish: its consumer crashed, was shut down or released the item.";

    /// <summary>Releases up to 0.10 count an attempt that a shutdown interrupts, and store this reason.</summary>
    public const string ShutdownReason = "The last attempt did not finish: its replica was shut down.";

    public const string CanceledForRetryReason = "The attempt was canceled, because an immediate retry was requested.";

    private const int ReasonLengthMax = 500;

    /// <summary>Whether the record is still as the claim has written it. Once the claim is gone, its consumer may have crashed.</summary>
    public bool IsUnfinished => this is { Count: > 0, Reason: null, EndedWithoutReason: false, IsPostponed: false };

    /// <summary>The reason, if the application has given it.</summary>
    public string? ApplicationReason => Reason is UnfinishedAttemptReason or ShutdownReason or CanceledForRetryReason ? null : Reason;

    /// <summary>Treats a missing record as never delivered. A damaged record is treated the same way, so that it does not block the queue.</summary>
    public static DeliveryAttemptRecord Decode(KeyValue? pair) => Parse(pair?.LenientValueText);

    /// <inheritdoc cref="Decode"/>
    public static DeliveryAttemptRecord Parse(string? text) =>
        text?.Split('\n', 2) is { } lines && int.TryParse(lines[0], NumberStyles.None, CultureInfo.InvariantCulture, out int count)
            ? new DeliveryAttemptRecord(
                count, lines.ElementAtOrDefault(1), EndedWithoutReason: lines is [['0', _, ..]],
                IsPostponed: lines[0] is ['0', '0', _, ..])
            : default;

    public DeliveryAttemptRecord ForNextAttempt() => new(Count == int.MaxValue ? Count : Count + 1, Reason: null);

    // The marks are leading zeros, because earlier releases ignore them.
    public byte[] Encode() => KeyRange.ToUtf8((IsPostponed ? "00" : EndedWithoutReason ? "0" : "") + Count.ToString(CultureInfo.InvariantCulture)
        + (Reason is null ? "" : "\n" + string.Concat(Reason.EnumerateRunes().Take(ReasonLengthMax))));
}
