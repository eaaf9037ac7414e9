using System.Collections;
using System.Net;
using RaftKv.Cli;
using RaftKv.Samples.Cluster.Processes;
using Replica = System.Func<string, System.Threading.Tasks.Task<string>>;

namespace RaftKv.Released.Tests;

/// <summary>Three replicas of <see cref="FullReplica"/> move from a release's libraries to today's.</summary>
public sealed class FullUpgradeTests
{
    private readonly List<string> _tokens = [];

    private string Expected => string.Join(", ", "sold locked optimistic tokens handled".Split(' ').Select(what => $"{_tokens.Count} {what}"));

    [Fact, External, Slow]
    public async Task Three_replicas_upgrade_one_by_one_while_all_features_are_in_use()
    {
        Requires.Tls();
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
                await PauseAndResumeAsync(addresses[2]);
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

        KeyValueStoreOptions options = new() { DataDirectory = Path.Combine(folder.Path, "restored"), RequestTimeout = Until.WaitLimit };
        RestorePoint.Find(new RestoreOptions { Folder = Path.Combine(folder.Path, "backups") }).Restore(options);
        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        Assert.Equal(Expected, await FullReplica.CountAsync(restored, restored.OpenObject<ShopReplica.Shop, ShopReplica.Json1>("shop")));
        Assert.Equal(Enumerable.Range(1, _tokens.Count).Select(static order => $"token/{order}").ToHashSet(), _tokens.ToHashSet());
    }

    // The tool is given the member that is upgraded last, so both builds serve its operations.
    private static async Task PauseAndResumeAsync(IPEndPoint peer)
    {
        foreach ((string kind, string name) in ((string, string)[])[("jobs", "report"), ("queues", "orders")])
        {
            await RunAsync(kind, "pause", name);
            await RunAsync(kind, "resume", name);
        }

        async Task RunAsync(params string[] command)
        {
            using StringWriter output = new();
            string[] line = [.. command, $"--peers={peer}", $"--secret={FullReplica.Secret}"];
            Assert.True(await CommandLine.RunAsync("raftkv", line, new Surroundings(output, output, new Hashtable(), default)) == 0, $"{output}");
        }
    }

    private async Task OrderAsync(List<Replica> replicas) =>
        _tokens.AddRange(await Task.WhenAll(replicas.Concat(replicas).Select(static replica => replica("order"))).WaitAsync(Until.WaitLimit));

    private async Task CheckAsync(List<Replica> replicas)
    {
        foreach (Replica replica in replicas)
            await Until.True(async () => await replica("ready") == bool.TrueString, "the replica is ready");
        string reports = await replicas[0]("reports");
        await OrderAsync(replicas);
        Assert.Equal(["3", "3", "3"], await Task.WhenAll(replicas.Select(static replica => replica("meet"))).WaitAsync(Until.WaitLimit));
        await Until.True(
            async () => (await replicas[0]("count")).EndsWith($" {_tokens.Count} handled", StringComparison.Ordinal), "each order is handled once");
        foreach (Replica replica in replicas)
            Assert.Equal(Expected, await replica("count"));
        await Until.True(async () => await replicas[0]("reports") != reports, "the job runs");
    }
}
