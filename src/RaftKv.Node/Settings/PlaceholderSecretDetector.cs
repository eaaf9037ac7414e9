using System.Text.RegularExpressions;

namespace RaftKv;

/// <summary>Recognizes secrets and keys that were left over from a template or copied from an example.</summary>
internal static partial class PlaceholderSecretDetector
{
    private const int DistinctCharactersMin = 4;

    /// <summary>Whether the text must not protect anything new. Extend this test, and not <see cref="IsPlaceholder"/>.</summary>
    public static bool IsGuessable(string secret) =>
        IsPlaceholder(secret) || IsPlaceholder(secret.Trim().Trim('"', '\'')) || IsTemplateText(secret);

    /// <summary>Whether the text is an unexpanded variable or a placeholder word. Its length and variety do not matter.</summary>
    public static bool IsTemplateText(string secret) => PlaceholderRegex().IsMatch(secret.Trim()) || EmbeddedPlaceholderRegex().IsMatch(secret);

    /// <summary>Whether no release has accepted the text as a backup key. Any other text may be needed to decrypt a backup.</summary>
    public static bool IsPlaceholder(string secret) => PlaceholderRegex().IsMatch(secret.Trim()) || secret.Distinct().Count() < DistinctCharactersMin;

    // Matches unexpanded variables of shells, Kubernetes, Helm, Windows and deployment tools, and common placeholder words.
    [GeneratedRegex(
        @"^(\$\{.+\}|\$\(.+\)|\$[A-Z_]+|\{\{.+\}\}|#\{.+\}#?|%\w+%|<.+>|__\w+__)$"
        + @"|(change|replace)[-_ ]?(me|this)|placeholder|your[-_ ]?(shared[-_ ]?)?secret",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex PlaceholderRegex();

    // Matches a variable within other text, with digits or of PowerShell, an unresolved reference of Azure App Service, and texts from the manual.
    [GeneratedRegex(
        @"\$\{\w{4,}\}|\$\(\w{4,}\)|^\s*\$(env:\w+|(?-i:[A-Z][A-Z0-9]*(_[A-Z0-9]*)+))\s*$|@Microsoft\.KeyVault\("
        + @"|a secret of 16 characters or more|openssl rand|/dev/urandom",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex EmbeddedPlaceholderRegex();
}
