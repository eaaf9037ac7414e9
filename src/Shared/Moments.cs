using System.Globalization;

namespace RaftKv;

/// <summary>Reads a point in time that a person wrote down. One without a zone is refused: members and tools may run in different ones.</summary>
internal static class Moments
{
    public const string Wanted = "a time with its zone, such as 2026-03-01T12:00:00Z or 2026-03-01T13:00:00+01:00";

    private static readonly string[] Forms = ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFFzzz", "yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'"];

    /// <summary>Null when the text is none.</summary>
    public static DateTimeOffset? Parse(string text) =>
        DateTimeOffset.TryParseExact(text, Forms, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset at) ? at : null;
}
