using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/getting-started.md. The default data directory is named after ClusterId and NodeId.</summary>
public sealed class UnusedStoreTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Theory]
    [InlineData("ClusterId", "shop", "shop-1")]
    [InlineData("NodeId", "2", "raftkv-2")]
    public async Task A_setting_that_changes_the_default_directory_is_reported_once_with_both_directories(string name, string value, string created)
    {
        Assert.Empty(await RunAsync([]));

        string warning = Assert.Single(await RunAsync(new() { [$"RaftKv:{name}"] = value }));

        Assert.Contains(Path.Combine(_folder.Path, "data", "raftkv-1"), warning, StringComparison.Ordinal);
        Assert.Contains(Path.Combine(_folder.Path, "data", created), warning, StringComparison.Ordinal);
        Assert.Empty(await RunAsync(new() { [$"RaftKv:{name}"] = value }));
    }

    [Fact]
    public async Task A_second_store_a_second_replica_and_a_configured_directory_cause_no_warning()
    {
        await RunAsync([]);

        Assert.Empty(await RunAsync(new() { ["RaftKv:DataDirectory"] = "data/chosen" }));
        Assert.Empty(await RunAsync([], secondStore: "billing"));
        Assert.Empty(await RunAsync(new() { ["RaftKv:NodeId"] = "2", ["RaftKv:Members"] = $"2={FreePorts.Pick(1)[0]}" }, secondStore: "billing"));
    }

    public void Dispose() => _folder.Dispose();

    // Writes before the start, so that the new store already exists when the host starts.
    private async Task<string[]> RunAsync(Dictionary<string, string?> settings, string? secondStore = null)
    {
        settings["RaftKv:RequestTimeout"] = TestHost.RequestTime;
        await using TestHost host = TestHost.Build(_folder, settings, builder =>
        {
            if (secondStore is not null)
                builder.AddRaftKv(secondStore);
            builder.AddRaftKv();
        });
        await host.Store.PutAsync("greeting", "hello");
        await host.Host.StartAsync();
        return [.. host.Log.Warnings.Where(static warning => warning.EventId == 341).Select(static warning => warning.Text)];
    }
}
