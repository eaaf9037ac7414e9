using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv.Coordination;

/// <summary>
/// The last part of an item's keys: a store revision in 19 digits, 16 hexadecimal digits that make it unique, and the time at which the item was
/// first due. Earlier releases wrote no time. The first two parts form a number, the item's position in the queue.
/// </summary>
internal static partial class QueueItemIdCodec
{
    private const int RevisionLength = 19;
    private const int LengthWithoutDueTime = RevisionLength + 1 + 16;

    // The time is clamped to 14 digits, so that a wrong clock cannot produce an invalid ID.
    public const long DueTimeMillisMax = 99_999_999_999_999;

    /// <summary>Whether a queue wrote this ID. Keys with any other ending belong to the application.</summary>
    public static bool IsValid(string id) => Pattern().IsMatch(id);

    public static string Create(UInt128 position, DateTimeOffset? dueAt) =>
        string.Create(CultureInfo.InvariantCulture, $"{(ulong)(position >> 64):d19}-{(ulong)position:x16}")
        + (dueAt is { } time
            ? string.Create(CultureInfo.InvariantCulture, $"-{Math.Clamp(time.ToUnixTimeMilliseconds(), 0, DueTimeMillisMax):d14}")
            : "");

    public static UInt128 SortPositionOf(string id) => new(
        ulong.Parse(id.AsSpan(0, RevisionLength), CultureInfo.InvariantCulture),
        ulong.Parse(id.AsSpan(RevisionLength + 1, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture));

    public static DateTimeOffset? DueTimeOf(string id) => id.Length == LengthWithoutDueTime
        ? null
        : DateTimeOffset.FromUnixTimeMilliseconds(long.Parse(id.AsSpan(LengthWithoutDueTime + 1), CultureInfo.InvariantCulture));

    [GeneratedRegex(@"\A[0-9]{19}-[0-9a-f]{16}(-[0-9]{14})?\z")]
    private static partial Regex Pattern();
}
