using System.Text.RegularExpressions;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: README.md. <c>dotnet run app.cs</c> prepares for native code, so JSON cannot be written by reflection.</summary>
[Long]
public sealed partial class FileBasedApplicationTests
{
    private const string Requests = """
        await app.StartAsync();
        using HttpClient client = new() { BaseAddress = new Uri(app.Urls.Single()) };
        string revision = await (await client.PutAsync("/greeting/hello", null)).Content.ReadAsStringAsync();
        Console.WriteLine($"responses: {revision} {await client.GetStringAsync("/greeting")} {(await client.GetAsync("/other")).StatusCode}");
        await app.StopAsync();
        """;

    [Slow]
    [Theory(Timeout = 900_000)]
    [InlineData("README.md")]
    [InlineData("docs/using/getting-started.md")]
    public async Task The_first_application_of_a_page_runs_without_a_project(string page)
    {
        using TemporaryFolder folder = new();
        await PackageFeed.FillAsync(folder.Path);
        string program = UntilRun().Match(await File.ReadAllTextAsync(Path.Combine(PackageFeed.Root, page))).Groups[1].Value;
        await File.WriteAllTextAsync(
            Path.Combine(folder.Path, "app.cs"), $"#:sdk Microsoft.NET.Sdk.Web\n#:package RaftKv.Hosting@*\n{program}{Requests}");
        string command = Command().Match(await File.ReadAllTextAsync(Path.Combine(PackageFeed.Root, "README.md"))).Groups[1].Value;

        string printed = await PackageFeed.RunAsync(
            "dotnet", [.. command.Split(' '), "--urls", "http://127.0.0.1:0", "--RaftKv:RequestTimeout", TestHost.RequestTime], folder.Path);

        Assert.Contains("responses: 2 hello NotFound", printed, StringComparison.Ordinal);
    }

    [GeneratedRegex(@"```cs(?:harp)?\n(.*?)app\.Run\(\);", RegexOptions.Singleline)]
    private static partial Regex UntilRun();

    [GeneratedRegex(@"`dotnet (run app\.cs[^`]*)`")]
    private static partial Regex Command();
}
