using System.Text.RegularExpressions;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: operations.md and then recovery.md, followed word by word against an application that was built from the packages.</summary>
[Long]
public sealed partial class OperationsTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Slow]
    [Fact(Timeout = 900_000)]
    public async Task Every_command_on_the_operations_and_recovery_pages_prints_the_documented_output()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The page is for a shell.");
        IReadOnlyList<Runbook.Step> steps = Runbook.Read(await ReadAsync("docs/operating/operations.md"));
        IReadOnlyList<Runbook.Step> recovery = Runbook.Read(await ReadAsync("docs/operating/recovery.md"));
        Assert.True(recovery.Count > 8, "The recovery from quorum loss shows few commands.");
        steps = [.. steps, .. recovery];
        Assert.True(steps.Count > 25, "The pages show few commands.");
        using TemporaryFolder folder = new();
        await using Shell shell = Shell.Start(folder.Path, await BuildShopAsync(folder.Path));
        (string peers, string web) = Shell.FreeTens();

        // Free ports in place of the page's, and the patience of a busy machine.
        await shell.FollowAsync(steps, line => Port().Replace(line, port => port.Value == "700" ? peers : web)
            .Replace("raftkv status --", "raftkv status --timeout 300 --", StringComparison.Ordinal)
            .Replace("{ Shop ", "{ Shop --RaftKv:RequestTimeout 00:01:00 ", StringComparison.Ordinal));
    }

    // Returns the folder with the program.
    private static async Task<string> BuildShopAsync(string folder)
    {
        await PackageFeed.FillAsync(folder);
        string project = Directory.CreateDirectory(Path.Combine(folder, "source")).FullName;
        string program = Code().Match(await ReadAsync("docs/using/getting-started.md")).Groups[1].Value;
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), program, Cancel);
        await File.WriteAllTextAsync(Path.Combine(project, "Shop.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup><RollForward>Major</RollForward></PropertyGroup>
              <PropertyGroup><TargetFramework>net11.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings></PropertyGroup>
              <ItemGroup><PackageReference Include="RaftKv.Hosting" Version="{await PackageFeed.VersionAsync()}" /></ItemGroup>
            </Project>
            """, Cancel);
        await PackageFeed.RunAsync("dotnet", ["build", "--output", "built", "--verbosity", "quiet", "-p:RunAnalyzers=false"], project);
        return Path.Combine(project, "built");
    }

    private static Task<string> ReadAsync(string page) => File.ReadAllTextAsync(Path.Combine(PackageFeed.Root, page), Cancel);

    [GeneratedRegex("```cs\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Code();

    [GeneratedRegex(@"(?<=127\.0\.0\.1:|grep )[57]00")]
    private static partial Regex Port();
}
