using RaftKv.Etcd.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What people who run etcd write down for each other: its commands and settings, document by document.</summary>
public sealed class DocumentTests
{
    [Theory, External, Slow]
    [InlineData("troubleshooting")]
    [InlineData("runbook")]
    [InlineData("backup")]
    public async Task The_documented_cluster_operations_work(string document)
    {
        using CertificateFolder files = new();
        TestServer[] members = await TestServer.StartThreeAsync(files);
        try
        {
            await using TestServer unasking = await TestServer.StartOpenAsync(files);
            Dictionary<string, string> variables = new()
            {
                ["E1"] = members[0].Url,
                ["E2"] = members[1].Url,
                ["E3"] = members[2].Url,
                ["OPEN"] = unasking.Url,
                ["PEER4"] = $"https://127.0.0.1:{TestServer.FreePort()}",
            };
            foreach (string name in (string[])["C1", "C2", "C3", "P1", "P2", "P3"])
                variables[name] = $"https://127.0.0.1:{TestServer.FreePort()}";
            await Document.RunAsync(document, files, variables);
        }
        finally
        {
            foreach (TestServer member in members)
                await member.DisposeAsync();
        }
    }

    [Fact, External, Slow]
    public async Task The_documented_JSON_API_calls_and_tuning_settings_work()
    {
        using CertificateFolder files = new();
        await using TestServer server = await TestServer.StartAsync();
        await Document.RunAsync("principles", files, new() { ["OPEN"] = server.Url, ["PEER4"] = $"http://127.0.0.1:{TestServer.FreePort()}" });
    }
}
