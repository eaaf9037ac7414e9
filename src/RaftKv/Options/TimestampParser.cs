using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv;

/// <summary>Parses a timestamp that a user entered. A time zone is required, because members and tools may run in different zones.</summary>
internal static class TimestampParser
{
    public const string ExpectedFormat = "a time with its zone, such as 2026-03-01T12:00:00Z or 2026-03-01T13:00:00+01:00";

    private static readonly Regex ZonedPattern = new(@"^\s*\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)? ?(Z|[+-]\d\d?(:?\d\d)?)\s*$");

    /// <summary>Returns null if the text is not a time, or has no zone.</summary>
    public static DateTimeOffset? Parse(string text) =>
        ZonedPattern.IsMatch(text) && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out DateTimeOffset time) ? time : null;
}
