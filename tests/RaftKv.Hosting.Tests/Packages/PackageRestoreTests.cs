using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Restores a project with other NuGet configurations. The feeds serve only an advisory, because the packages are cached.</summary>
[Long]
public sealed class PackageRestoreTests
{
    private const string Advisories = """
        { "opentelemetry.api": [{ "url": "https://github.com/advisories/GHSA-g94r-2vxg-569j", "severity": 1, "versions": "(, 1.15.3)" }] }
        """;

    [Fact]
    public async Task A_restore_with_two_feeds_succeeds_without_a_warning() =>
        Assert.DoesNotMatch("NU[0-9]{4}", await RestoreAsync(["public", "company"], audits: false));

    [Fact]
    public async Task The_audit_of_a_release_accepts_the_oldest_supported_OpenTelemetry() =>
        Assert.DoesNotMatch("NU[0-9]{4}", await RestoreAsync(["public"], audits: true));

    private static async Task<string> RestoreAsync(string[] feeds, bool audits)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        await using WebApplication server = builder.Build();
        server.MapGet("/{feed}/index.json", static (HttpRequest request) =>
            $$"""{ "version": "3.0.0", "resources": [{ "@id": "http://{{request.Host}}/pages", "@type": "VulnerabilityInfo/6.7.0" }] }""");
        server.MapGet("/pages", static (HttpRequest request) =>
            $$"""[{ "@name": "base", "@id": "http://{{request.Host}}/advisories", "@updated": "2026-01-01T00:00:00Z" }]""");
        server.MapGet("/advisories", static () => Advisories);
        await server.StartAsync();

        using TemporaryFolder folder = new();
        string configuration = Path.Combine(folder.Path, "nuget.config");
        string sources = string.Concat(
            feeds.Select(feed => $"""<add key="{feed}" value="{server.Urls.Single()}/{feed}/index.json" allowInsecureConnections="true" />"""));
        await File.WriteAllTextAsync(configuration, $"<configuration><packageSources>{sources}</packageSources></configuration>");
        return await PackageFeed.RunAsync(
            "dotnet",
            [
                "restore", "src/RaftKv.OpenTelemetry", "--configfile", configuration, "--packages", PackageFeed.MachineCache, "--no-http-cache",
                $"-p:NuGetAudit={audits}", $"-p:RestoreOutputPath={folder.Path}",
            ],
            PackageFeed.Root);
    }
}
