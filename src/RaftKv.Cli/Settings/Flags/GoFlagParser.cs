using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv.Cli.Settings;

/// <summary>Parses values in the syntax of Go's flags.</summary>
internal static class GoFlagParser
{
    private static readonly Dictionary<string, double> SecondsPerUnit = new()
    {
        ["ns"] = 1e-9, ["us"] = 1e-6, ["µs"] = 1e-6, ["ms"] = 1e-3, ["s"] = 1, ["m"] = 60, ["h"] = 3600,
    };

    private static readonly Regex DurationPartPattern = new(@"\G([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|ms|s|m|h)", RegexOptions.CultureInvariant);

    public static bool? ParseBool(string text) => text switch
    {
        "1" or "t" or "T" or "true" or "TRUE" or "True" => true,
        "0" or "f" or "F" or "false" or "FALSE" or "False" => false,
        _ => null,
    };

    /// <summary>Parses an integer, including forms such as 0x1f and 1_000. Unsigned values are clamped to <c>long.MaxValue</c>.</summary>
    public static long? ParseInteger(string text)
    {
        string digits = text.StartsWith('_') || text.EndsWith('_') ? text : text.Replace("_", "", StringComparison.Ordinal);
        if (long.TryParse(digits, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number))
            return number;
        bool isHex = digits.StartsWith("0x", StringComparison.OrdinalIgnoreCase);
        NumberStyles style = isHex ? NumberStyles.AllowHexSpecifier : NumberStyles.None;
        return ulong.TryParse(digits.AsSpan(isHex ? 2 : 0), style, CultureInfo.InvariantCulture, out ulong unsignedValue)
            ? (long)Math.Min(unsignedValue, long.MaxValue)
            : null;
    }

    /// <summary>A duration such as 1h30m or 100ms; 0 needs no unit.</summary>
    public static TimeSpan? ParseDuration(string text)
    {
        if (text == "0")
            return TimeSpan.Zero;
        string unsignedText = text.TrimStart('-', '+');
        double seconds = 0;
        int position = 0;
        for (Match part = DurationPartPattern.Match(unsignedText); part.Success; part = DurationPartPattern.Match(unsignedText, position))
        {
            seconds += double.Parse(part.Groups[1].Value, CultureInfo.InvariantCulture) * SecondsPerUnit[part.Groups[2].Value];
            position += part.Length;
        }
        if (position == 0 || position < unsignedText.Length || seconds > TimeSpan.MaxValue.TotalSeconds / 2)
            return null;
        return TimeSpan.FromSeconds(text[0] == '-' ? -seconds : seconds);
    }
}
