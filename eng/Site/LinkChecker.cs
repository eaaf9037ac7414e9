using System.Net;
using System.Text.RegularExpressions;

namespace RaftKv.Site;

/// <summary>Checks the finished pages. DocFX checks only the links that authors wrote, not those that it generates.</summary>
internal static partial class LinkChecker
{
    public static List<string> FindBrokenLinks(string site)
    {
        Dictionary<string, string> pages = Directory.GetFiles(site, "*.html", SearchOption.AllDirectories)
            .ToDictionary(static file => file, File.ReadAllText);
        Dictionary<string, HashSet<string>> anchors =
            pages.ToDictionary(static page => page.Key, static page => Values(Anchor(), page.Value).ToHashSet());
        return
        [
            .. from page in pages
               from link in Values(Link(), page.Value).Distinct()
               where !link.Contains(':', StringComparison.Ordinal) && !Exists(page.Key, link)
               select $"{Path.GetRelativePath(site, page.Key)}: {link}",
        ];

        bool Exists(string page, string link)
        {
            string[] parts = [.. link.Split('#', 2).Select(Uri.UnescapeDataString)];
            string target = parts[0].Length == 0 ? page : Path.GetFullPath(parts[0], Path.GetDirectoryName(page)!);
            return parts is [_, { Length: > 0 } anchor] ? anchors.GetValueOrDefault(target, []).Contains(anchor) : File.Exists(target);
        }
    }

    private static IEnumerable<string> Values(Regex attribute, string html) =>
        attribute.Matches(html).Select(static match => WebUtility.HtmlDecode(match.Groups[1].Value));

    [GeneratedRegex("""<\w[^<>]* (?:href|src)="([^"]*)""")]
    private static partial Regex Link();

    [GeneratedRegex("""<\w[^<>]* id="([^"]*)""")]
    private static partial Regex Anchor();
}
