using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftKv;

/// <summary>Parses switches and sizes in settings.</summary>
internal static class SettingValueParser
{
    // MB and GB are refused: people mean powers of 1000 as often as powers of 1024.
    public const string ExpectedSizeFormat = "a number of bytes, such as 1048576, 64MiB or 1GiB";

    private static readonly Regex SizePattern = new(@"^\s*([0-9]{1,12}(?:\.[0-9]{1,6})?) ?([KMGTkmgt])[Ii][Bb]?\s*$");

    /// <summary>Returns null if the text is neither true nor false.</summary>
    public static bool? ParseBool(string text) => text.Trim().ToUpperInvariant() switch
    {
        "TRUE" or "1" or "YES" or "ON" => true,
        "FALSE" or "0" or "NO" or "OFF" => false,
        _ => null,
    };

    /// <summary>Rewrites a size such as <c>64MiB</c> or <c>2Gi</c> as a number of bytes. Any other text is returned unchanged.</summary>
    public static string ExpandSizeSuffixToBytes(string text)
    {
        if (SizePattern.Match(text) is not { Success: true } sizeMatch)
            return text;
        long unitBytes = 1L << (10 * ("KMGT".IndexOf(sizeMatch.Groups[2].Value, StringComparison.OrdinalIgnoreCase) + 1));
        return decimal.Truncate(decimal.Parse(sizeMatch.Groups[1].Value, CultureInfo.InvariantCulture) * unitBytes)
            .ToString(CultureInfo.InvariantCulture);
    }
}
