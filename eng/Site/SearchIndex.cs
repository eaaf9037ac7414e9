using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftKv.Site;

/// <summary>Completes the index that DocFx/template/public/search-worker.min.js searches. DocFX does not tell headings from text.</summary>
internal static partial class SearchIndex
{
    /// <summary>Makes the headings of each written page its keywords, which weigh more than its text.</summary>
    public static void AddHeadings(string source, string site)
    {
        string path = Path.Combine(site, "index.json");
        JsonObject pages = JsonNode.Parse(File.ReadAllText(path))!.AsObject();
        foreach ((string address, JsonNode? page) in pages)
        {
            string markdown = Path.Combine(source, Path.ChangeExtension(address, "md"));
            if (File.Exists(markdown))
                page!["keywords"] = string.Join(' ', Heading().Matches(File.ReadAllText(markdown)).Select(static heading => heading.Groups[1].Value));
        }

        File.WriteAllText(path, pages.ToJsonString());
    }

    [GeneratedRegex("^##+ (.*)", RegexOptions.Multiline)]
    private static partial Regex Heading();
}
