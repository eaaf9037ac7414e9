using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>
/// The last part of an item's keys: a store revision in 19 digits, 16 hexadecimal digits that make it unique, and the time at which the item was
/// first due. Earlier releases wrote no time. The ID of an item in a group ends with the escaped group, so releases without groups ignore it.
/// </summary>
internal static class QueueItemIdCodec
{
    private const int RevisionLength = 19;
    private const int LengthWithoutDueTime = RevisionLength + 1 + 16;
    private const int DueTimeLength = 14;
    private const int LengthWithoutGroup = LengthWithoutDueTime + 1 + DueTimeLength;
    private const int GroupBytesMax = 128;

    // The time is clamped to 14 digits, so that a wrong clock cannot produce an invalid ID.
    public const long DueTimeMillisMax = 99_999_999_999_999;

    /// <summary>Whether a queue wrote this ID. Keys with any other ending belong to the application.</summary>
    /// <remarks>A regular expression would allocate for each ID of a handler's first scan, before the runtime has optimized it.</remarks>
    public static bool IsValid(string id)
    {
        bool isValid = id.Length is LengthWithoutDueTime or LengthWithoutGroup or > LengthWithoutGroup + 1;
        for (int i = 0; isValid && i < id.Length; i++)
        {
            isValid = i switch
            {
                RevisionLength or LengthWithoutDueTime or LengthWithoutGroup => id[i] == '-',
                > RevisionLength and < LengthWithoutDueTime => char.IsAsciiHexDigitLower(id[i]),
                > LengthWithoutGroup => char.IsAsciiLetterOrDigit(id[i]) || id[i] is '_' or '~' or '%' or '-',
                _ => char.IsAsciiDigit(id[i]),
            };
        }
        return isValid;
    }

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
        : DateTimeOffset.FromUnixTimeMilliseconds(long.Parse(id.AsSpan(LengthWithoutDueTime + 1, DueTimeLength), CultureInfo.InvariantCulture));

    /// <summary>The revision with which an ID begins. For any other text, it is at most the revision of each ID that sorts after the text.</summary>
    public static long RevisionOf(string id)
    {
        (long revision, bool isNumber) = (0, true);
        for (int i = 0; i < RevisionLength; i++)
        {
            isNumber = isNumber && i < id.Length && char.IsAsciiDigit(id[i]);
            revision = (10 * revision) + (isNumber ? id[i] - '0' : 0);
        }
        return revision;
    }

    /// <summary>Returns a group's name as IDs and keys contain it. It has no slash, and no dot, which would begin the ending of a note.</summary>
    /// <exception cref="InvalidRequestException">The name is empty or too long. It is part of keys, and often comes from a request.</exception>
    public static string EscapeGroup(string group) => KeyRange.ToUtf8(group).Length is var length and (0 or > GroupBytesMax)
        ? throw new InvalidRequestException(
            length == 0 ? RequestError.KeyEmpty : RequestError.KeyTooLong,
            $"The group has {length} bytes in UTF-8, but must have 1 to {GroupBytesMax}. For an item without a group, pass null.")
        : Uri.EscapeDataString(group).Replace(".", "%2E", StringComparison.Ordinal);

    public static string WithGroup(string id, string escapedGroup) => $"{id}-{escapedGroup}";

    /// <summary>Returns an ID that no item has, for the calls that need only its group.</summary>
    public static string PlaceholderIn(string group) => WithGroup(Create(0, DateTimeOffset.UnixEpoch), EscapeGroup(group));

    public static string WithoutGroup(string id) => id[..LengthWithoutGroup];

    public static bool HasGroup(string id) => id.Length > LengthWithoutGroup;

    public static string EscapedGroupOf(string id) => id[(LengthWithoutGroup + 1)..];

    public static string? GroupOf(string id) => HasGroup(id) ? Uri.UnescapeDataString(EscapedGroupOf(id)) : null;

    /// <summary>Returns an ID in the same group that no item has, and that sorts right after the given one.</summary>
    public static string NeighborOf(string id) => WithGroup(Create(SortPositionOf(id), DueTimeOf(id)!.Value.AddMilliseconds(1)), EscapedGroupOf(id));
}
