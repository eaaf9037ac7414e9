using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;
using Replica = System.Func<string, System.Threading.Tasks.Task<string>>;

namespace RaftKv.Released.Tests;

/// <summary>Three replicas of <see cref="FullReplica"/> move from the last release's libraries to today's.</summary>
public sealed class FullUpgradeTests
{
    private readonly List<string> _tokens = [];

    private string Expected => string.Join(", ", "sold locked optimistic tokens handled".Split(' ').Select(what => $"{_tokens.Count} {what}"));

    [Fact, External]
    public async Task Three_replicas_upgrade_one_by_one_while_all_features_are_in_use()
    {
        LibraryContext released = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        List<Replica> replicas = [.. await Task.WhenAll(Enumerable.Range(0, 3).Select(
            member => released.Call<Task<Replica>>(typeof(FullReplica), nameof(FullReplica.StartAsync), folder.Path, member, addresses)))];
        try
        {
            await CheckAsync(replicas);
            for (int member = 0; member < 3; member++)
            {
                Replica old = replicas[0];
                replicas.RemoveAt(0);
                await Task.WhenAll(OrderAsync(replicas), old("stop"));
                await OrderAsync(replicas);
                replicas.Add(await FullReplica.StartAsync(folder.Path, member, addresses));
                await CheckAsync(replicas);
                // The erasure is requested on an old replica, except after the last upgrade.
                Assert.Equal("complete", await replicas[0]("erase"));
            }
            await replicas[0]("activate");
            await CheckAsync(replicas);
            await Until.True(async () => await replicas[0]("flash") == "0", "the short-lived key expires");
        }
        finally
        {
            await Task.WhenAll(replicas.Select(static replica => replica("stop")));
        }

        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(folder.Path, "restored"), RequestTimeout = Until.Patience };
        RestorePoint.Find(new RestoreOptions { Folder = Path.Combine(folder.Path, "backups") }).Restore(options);
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        Assert.Equal(Expected, await FullReplica.CountAsync(restored, restored.OpenObject<ShopReplica.Shop, ShopReplica.Json1>("shop")));
        Assert.Equal(Enumerable.Range(1, _tokens.Count).Select(static order => $"token/{order}").ToHashSet(), _tokens.ToHashSet());
    }

    private async Task OrderAsync(List<Replica> replicas) =>
        _tokens.AddRange(await Task.WhenAll(replicas.Concat(replicas).Select(static replica => replica("order"))).WaitAsync(Until.Patience));

    private async Task CheckAsync(List<Replica> replicas)
    {
        foreach (Replica replica in replicas)
            await Until.True(async () => await replica("ready") == bool.TrueString, "the replica is ready");
        string reports = await replicas[0]("reports");
        await OrderAsync(replicas);
        Assert.Equal(["3", "3", "3"], await Task.WhenAll(replicas.Select(static replica => replica("meet"))).WaitAsync(Until.Patience));
        await Until.True(
            async () => (await replicas[0]("count")).EndsWith($" {_tokens.Count} handled", StringComparison.Ordinal), "each order is handled once");
        foreach (Replica replica in replicas)
            Assert.Equal(Expected, await replica("count"));
        await Until.True(async () => await replicas[0]("reports") != reports, "the job runs");
    }
}
