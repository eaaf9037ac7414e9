using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>The output of <c>raftkv salvage</c>.</summary>
internal sealed partial record SalvageReport(JsonNode Json)
{
    public bool IsComplete => (bool)Json["complete"]!;

    public long Revision => (long)Json["revision"]!;

    public string Losses => string.Join('\n', Json["losses"]!.AsArray());

    public string Notes => string.Join('\n', Json["notes"]!.AsArray());

    /// <summary>Salvages a directory, and requires that it is unchanged and that only the copy remains.</summary>
    public static async Task<SalvageReport> RunAsync(string data, string output, params string[] flags)
    {
        FolderImage before = new(data);
        (int exitCode, string text) = await Tool.RunAsync(["salvage", $"--data-dir={data}", $"--output={output}", "-o", "json", .. flags]);
        Assert.True(text.StartsWith('{'), text);
        SalvageReport report = new(JsonNode.Parse(text)!);
        Assert.Equal(report.IsComplete ? 0 : 1, exitCode);
        Assert.True(before.IsSameAs(new FolderImage(data)), "the source has changed");
        Assert.Equal([Path.Combine(output, "store.db")], Directory.GetFiles(output));
        return report;
    }

    /// <summary>Whether a key is in a range that is reported as lost.</summary>
    public bool ListsAsLost(string key) => LostRange().Matches(Losses).Any(range =>
        string.CompareOrdinal(key, Uri.UnescapeDataString(range.Groups[1].Value)) >= 0
        && (!range.Groups[2].Success || string.CompareOrdinal(key, Uri.UnescapeDataString(range.Groups[2].Value)) < 0));

    [GeneratedRegex("Keys in .* entries from (?:the start|'(.*)') to (?:the end|'(.*)')")]
    private static partial Regex LostRange();
}
