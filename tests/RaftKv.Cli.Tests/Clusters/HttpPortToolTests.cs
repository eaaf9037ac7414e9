using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace RaftKv.Cli.Tests.Clusters;

/// <summary><c>raftkv</c> on members that talk over their application's HTTP port.</summary>
public sealed class HttpPortToolTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Long, Slow]
    [Theory]
    [InlineData(HttpProtocols.Http1AndHttp2, "http")]
    [InlineData(HttpProtocols.Http2, "https")]
    public async Task The_tool_reaches_all_members_through_one_URL_and_needs_the_secret(HttpProtocols protocols, string scheme)
    {
        await using HttpCluster cluster = new(protocols, scheme == "https");
        await cluster.StartInitialMembersAsync(2);
        Dictionary<string, string> variables =
            new() { ["RAFTKV_PEERS"] = $"{scheme}://{cluster.Addresses[0]}", ["RAFTKV_SECRET"] = HttpCluster.Secret };
        async Task<string> RunAsync(int exitCode, params string[] command)
        {
            using StringWriter output = new() { NewLine = "\n" };
            int ended = await CommandLine.RunAsync("raftkv", command, new Surroundings(output, output, variables, Cancel));
            Assert.True(ended == exitCode, $"raftkv {command[0]} ended with {ended}:\n{output}");
            return output.ToString().TrimEnd();
        }

        Assert.Equal(2, JsonNode.Parse(await RunAsync(0, "status", "--voters=2", "-o", "json"))!["members"]!.AsArray().Count);
        string value = new('v', 600_000);
        await RunAsync(0, "put", "k", value);
        Assert.Equal(value, await RunAsync(0, "get", "k"));
        Assert.EndsWith("has another shared secret.", await RunAsync(1, "get", "k", "--secret=another"), StringComparison.Ordinal);
        string bare = $"{cluster.Addresses[0]}";
        if (scheme == "http")
            Assert.Contains($"use http://{bare}", await RunAsync(1, "status", $"--peers={bare}"), StringComparison.Ordinal);
    }
}
