using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Warns if the shared secret looks like a placeholder from a template or a sample.</summary>
internal static partial class PlaceholderSecretDetector
{
    private const int DistinctCharactersMin = 4;

    public static bool IsPlaceholder(string secret) => PlaceholderRegex().IsMatch(secret.Trim()) || secret.Distinct().Count() < DistinctCharactersMin;

    public static void WarnIfPlaceholder(ILogger logger, RaftNodeOptions options)
    {
        if (options.SharedSecret is { } secret && IsPlaceholder(secret))
            LooksLikePlaceholder(logger, options.NodeId, nameof(options.SharedSecret));
        if (options.PreviousSharedSecret is { } previousSecret && IsPlaceholder(previousSecret))
            LooksLikePlaceholder(logger, options.NodeId, nameof(options.PreviousSharedSecret));
    }

    // Matches unexpanded variables of shells, Kubernetes, Helm, Windows and deployment tools, and common placeholder words.
    [GeneratedRegex(
        @"^(\$\{.+\}|\$\(.+\)|\$[A-Z_]+|\{\{.+\}\}|#\{.+\}#?|%\w+%|<.+>|__\w+__)$"
        + @"|(change|replace)[-_ ]?(me|this)|placeholder|your[-_ ]?(shared[-_ ]?)?secret",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex PlaceholderRegex();

    [LoggerMessage(133, LogLevel.Warning, "Node {Node}: {Setting} looks like a placeholder, and anyone who guesses it can read and change all data. "
        + "Check that the variable was expanded, and use a random secret such as the output of 'openssl rand -hex 32'")]
    private static partial void LooksLikePlaceholder(ILogger logger, NodeId node, string setting);
}
