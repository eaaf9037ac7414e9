using System.Text.RegularExpressions;

namespace RaftKv.Site;

/// <summary>Adapts the links of a page, which are written for the repository, and links the first mention of each type to its reference.</summary>
/// <param name="address">The prefix of the repository's files on the web. Without it, links that leave the site become plain text.</param>
/// <param name="types">The DocFX IDs of types, by name.</param>
internal sealed partial class PageRewriter(string? address, IReadOnlyDictionary<string, string> types)
{
    private const string Docs = "docs/";

    /// <summary>Rewrites the page whose path in the repository is <paramref name="page"/>.</summary>
    public string Rewrite(string page, string text)
    {
        HashSet<string> linked = [];
        return Token().Replace(text, token =>
        {
            if (token.Groups["target"].Success)
                return RewriteLink(page, token);
            string name = token.Groups["code"].Value;
            return types.TryGetValue(name, out string? id) && linked.Add(name) ? $"[{token.Value}](xref:{id})" : token.Value;
        });
    }

    private string RewriteLink(string page, Match link)
    {
        string label = link.Groups["label"].Value, target = link.Groups["target"].Value;
        if (target.Contains(':', StringComparison.Ordinal))
            return link.Value;
        Uri resolved = new(new Uri($"https://repository/{page}"), target);
        string path = resolved.AbsolutePath[1..];
        if (path is "README.md" or Docs + "README.md")
            return $"[{label}](~/{path.Replace("README", "index", StringComparison.Ordinal)}{resolved.Fragment})";
        if (path.StartsWith(Docs, StringComparison.Ordinal))
            return link.Value;
        return address is null ? label : $"[{label}]({address}{path}{resolved.Fragment})";
    }

    // Fences and headings are matched only so that nothing inside them is.
    [GeneratedRegex(@"```(?s:.*?)```|^#+ .*|\[(?<label>(?:`[^`\n]*`|[^\[\]`])*)\]\((?<target>[^)\s]+)\)|`(?<code>[^`]+)`", RegexOptions.Multiline)]
    private static partial Regex Token();
}
