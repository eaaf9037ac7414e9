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
        Assert.Contains("lib/net11.0/RaftKv.Hosting.xml", names);
        Assert.Contains($"url=\"{PackageFeed.Address}.git\"", Read(package, "RaftKv.Hosting.nuspec"), StringComparison.Ordinal);
        string[] links = [.. Link().Matches(Read(package, "README.md")).Select(link => link.Groups[1].Value)];
        Assert.Contains(links, link => link.StartsWith(PackageFeed.Address + "/blob/", StringComparison.Ordinal));
        string picture = Assert.Single(links, link => link.EndsWith(".png", StringComparison.Ordinal));
        Assert.StartsWith(PackageFeed.Address + "/raw/", picture, StringComparison.Ordinal);
        Assert.All(links, link => Assert.StartsWith("https://", link, StringComparison.Ordinal));
    }

    [Slow]
    [Theory(Timeout = 900_000)]
    [InlineData("https://github.com/owner/raftkv")]
    [InlineData("https://github.com/owner/raftkv.git")]
    public async Task The_readme_takes_its_image_from_the_host_of_GitHub_that_the_gallery_allows(string repository)
    {
        using TemporaryFolder output = new();
        await PackageFeed.RunAsync(
            "dotnet",
            [
                "msbuild", "src/RaftKv.Raft", "-t:WritePackageReadme", $"-p:RepositoryUrl={repository}", "-p:SourceRevisionId=abc",
                $"-p:IntermediateOutputPath={output.Path}/",
            ],
            PackageFeed.Root);

        string readme = await File.ReadAllTextAsync(Path.Combine(output.Path, "README.md"));
        Assert.Contains("](https://raw.githubusercontent.com/owner/raftkv/abc/docs/images/", readme, StringComparison.Ordinal);
        Assert.Contains("](https://github.com/owner/raftkv/blob/abc/docs/", readme, StringComparison.Ordinal);
    }

    private static string Read(ZipArchive package, string name)
    {
        using StreamReader reader = new(package.GetEntry(name)!.Open());
        return reader.ReadToEnd();
    }

    [GeneratedRegex(@"\]\(([^)]+)\)")]
    private static partial Regex Link();
}
