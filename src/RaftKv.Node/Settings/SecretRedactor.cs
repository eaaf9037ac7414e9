using System.Text.RegularExpressions;

namespace RaftKv;

/// <summary>Tells secrets from ordinary setting values by their form, because users put each in the place of the other.</summary>
internal static partial class SecretRedactor
{
    private const int SecretLengthMin = 20;
    private const int PassphraseLengthMin = 32;

    /// <summary>Returns an invalid value for an error message, or a note in its place if it may be a secret.</summary>
    public static string Redact(string value)
    {
        string redacted = UrlRedactor.RedactAllUrls(value);
        return LooksLikeSecret(redacted) ? "(not shown, as it may be a secret)" : redacted;
    }

    /// <summary>Whether a text is evidently a path. Random base64 has slashes too, but matches less than once in ten million keys.</summary>
    public static bool IsPath(string text) => PathPattern().IsMatch(text.Trim());

    private static bool LooksLikeSecret(string text)
    {
        if (text.Length < SecretLengthMin || !text.Any(char.IsLetter) || IsPath(text))
            return false;
        // Long ordinary values are addresses, lists of addresses, URLs and times.
        bool looksLikeAddressOrTime = text.AsSpan().ContainsAny('.', ':')
            && text.All(static c => char.IsLetterOrDigit(c) || @".:,;=/\[] +-_".Contains(c));
        bool hasMixedCaseAndDigits = text.Any(char.IsUpper) && text.Any(char.IsLower) && text.Any(char.IsDigit);
        return LongTokenPattern().IsMatch(text) || (!looksLikeAddressOrTime && (hasMixedCaseAndDigits || text.Length >= PassphraseLengthMin));
    }

    // Matches a rooted path with a character that base64 lacks, one that begins with two words, and any path in lowercase.
    [GeneratedRegex(@"^(?=.*[-._\\: ~])(~|\.\.?|[A-Za-z]:)?[/\\][-\w./\\ ]+$|^(/[A-Za-z][a-z]{2,}){2}/|^[-a-z0-9._]*(/[-a-z0-9._]+)+$")]
    private static partial Regex PathPattern();

    [GeneratedRegex("[A-Za-z0-9+]{20}")]
    private static partial Regex LongTokenPattern();
}
