using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv;

/// <summary>Parses a duration in a setting.</summary>
/// <remarks><see cref="TimeSpan.Parse(string)"/> alone would read <c>5</c> as five days, and <c>24:00:00</c> as 24 days.</remarks>
internal static class DurationSettingParser
{
    public const string ExpectedFormat = "a duration, such as 00:00:05, 5s, 24h or 7d";

    private static readonly Regex HoursMinutesSecondsPattern = new(@"^([0-9]{1,9}):([0-9]{1,9}):([0-9]{1,9}(?:\.[0-9]{1,7})?)$");
    private static readonly Regex NumberWithUnitPattern = new(@"^(?:([0-9]{1,12}(?:\.[0-9]{1,7})?) ?(ms|s|m|h|d) ?){1,5}$");

    /// <summary>Returns null if the text is not a duration, or has no unit.</summary>
    public static TimeSpan? Parse(string text)
    {
        text = text.Trim();
        if (text == "0")
            return TimeSpan.Zero;
        if (HoursMinutesSecondsPattern.Match(text) is { Success: true } colonFormatMatch)
            return SumParts(
                [(colonFormatMatch.Groups[1].Value, "h"), (colonFormatMatch.Groups[2].Value, "m"), (colonFormatMatch.Groups[3].Value, "s")]);
        if (NumberWithUnitPattern.Match(text) is { Success: true } unitsMatch)
            return SumParts(unitsMatch.Groups[1].Captures.Zip(unitsMatch.Groups[2].Captures, static (number, unit) => (number.Value, unit.Value)));
        return text.Contains(':', StringComparison.Ordinal) && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out TimeSpan duration)
            ? duration
            : null;
    }

    private static TimeSpan? SumParts(IEnumerable<(string Number, string Unit)> parts)
    {
        decimal ticks = parts.Sum(static part => decimal.Parse(part.Number, CultureInfo.InvariantCulture) * part.Unit switch
        {
            "ms" => TimeSpan.TicksPerMillisecond,
            "s" => TimeSpan.TicksPerSecond,
            "m" => TimeSpan.TicksPerMinute,
            "h" => TimeSpan.TicksPerHour,
            _ => TimeSpan.TicksPerDay,
        });
        return ticks <= long.MaxValue ? TimeSpan.FromTicks((long)ticks) : null;
    }
}
