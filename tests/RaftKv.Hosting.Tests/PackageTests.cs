using System.IO.Compression;
using System.Text.RegularExpressions;

namespace RaftKv.Hosting.Tests;

/// <summary>What users see of a package before they install it, and what their editors and debuggers need.</summary>
[Long]
public sealed partial class PackageTests
{
    [Fact(Timeout = 900_000)]
    public async Task A_package_has_an_icon_documentation_symbols_and_a_readme_with_absolute_links()
    {
        string file = await PackageFeed.FileAsync("RaftKv.Hosting");

        Assert.True(File.Exists(Path.ChangeExtension(file, "snupkg")));
        using ZipArchive package = ZipFile.OpenRead(file);
        string[] names = [.. package.Entries.Select(entry => entry.FullName)];
        Assert.Contains("icon.png", names);
        Assert.Contains("lib/net10.0/RaftKv.Hosting.xml", names);
        Assert.Contains($"url=\"{PackageFeed.Address}.git\"", Read(package, "RaftKv.Hosting.nuspec"), StringComparison.Ordinal);
        string[] links = [.. Link().Matches(Read(package, "README.md")).Select(link => link.Groups[1].Value)];
        Assert.Contains(links, link => link.StartsWith(PackageFeed.Address + "/blob/", StringComparison.Ordinal));
        string picture = Assert.Single(links, link => link.EndsWith(".png", StringComparison.Ordinal));
        Assert.StartsWith(PackageFeed.Address + "/raw/", picture, StringComparison.Ordinal);
        Assert.All(links, link => Assert.StartsWith("https://", link, StringComparison.Ordinal));
    }

    private static string Read(ZipArchive package, string name)
    {
        using StreamReader reader = new(package.GetEntry(name)!.Open());
        return reader.ReadToEnd();
    }

    [GeneratedRegex(@"\]\(([^)]+)\)")]
    private static partial Regex Link();
}
