using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftKv.Site;

/// <summary>Derives the sidebar from the tables of docs/README.md, so that the manual has only one index.</summary>
internal static partial class Navigation
{
    public static void Write(string manual)
    {
        JsonArray sections = [Entry("Home", "../index.md"), Entry("All pages", "index.md")], section = sections, current = sections;
        foreach (string line in File.ReadLines(Path.Combine(manual, "index.md")))
        {
            if (line.StartsWith("## ", StringComparison.Ordinal))
            {
                current = section = AddSection(sections, line[3..]);
            }
            else if (line.StartsWith("### ", StringComparison.Ordinal))
            {
                current = AddSection(section, line[4..]);
            }
            else if (line.StartsWith('|'))
            {
                foreach (Match link in PageLink().Matches(line.Split('|')[1]))
                    current.Add(Entry(link.Groups["name"].Value, link.Groups["page"].Value));
            }
        }

        // The first section is where a visitor starts. The last one is for contributors, and a label without a link sets it apart.
        sections.First(static entry => entry!["items"] is not null)!["expanded"] = true;
        sections[^1]!["name"] = "Internals and formats";
        sections.Insert(sections.Count - 1, new JsonObject { ["name"] = "For contributors" });

        // JSON is also YAML.
        File.WriteAllText(Path.Combine(manual, "toc.yml"), sections.ToJsonString());
    }

    private static JsonObject Entry(string name, string page) => new() { ["name"] = char.ToUpperInvariant(name[0]) + name[1..], ["href"] = page };

    private static JsonArray AddSection(JsonArray parent, string name)
    {
        JsonArray items = [];
        parent.Add(new JsonObject { ["name"] = name, ["items"] = items });
        return items;
    }

    [GeneratedRegex(@"\[(?<name>[^\]]+)\]\((?<page>[^):]+\.md)\)")]
    private static partial Regex PageLink();
}
