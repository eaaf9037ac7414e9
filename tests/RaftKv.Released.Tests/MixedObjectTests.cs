using System.Net;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;

namespace RaftKv.Released.Tests;

/// <summary>Replicas of an object run with the last release's libraries and with today's in one cluster.</summary>
public sealed class MixedObjectTests
{
    [Fact]
    public async Task Version_2_with_todays_libraries_replaces_version_1_with_the_released_ones_and_is_rolled_back()
    {
        string? released = Environment.GetEnvironmentVariable("RAFTKV_LAST_RELEASE");
        Assert.SkipWhen(string.IsNullOrEmpty(released), "RAFTKV_LAST_RELEASE does not name the RaftKv.Cli.dll of the last release.");
        using TemporaryFolder folder = new();
        LibraryContext libraries = new(Path.GetDirectoryName(released)!);
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Task<Func<string, Task<string>>> StartAsync(int member, int version) => version == 2
            ? ShopReplica.StartAsync(folder.Path, member, addresses, version)
            : libraries.Call<Task<Func<string, Task<string>>>>(
                typeof(ShopReplica), nameof(ShopReplica.StartAsync), folder.Path, member, addresses, version);
        Func<string, Task<string>>[] replicas = await Task.WhenAll(Enumerable.Range(0, 3).Select(member => StartAsync(member, 1)));
        int sold = 0;
        try
        {
            foreach ((int member, int version) in (ValueTuple<int, int>[])[(0, 2), (1, 2), (2, 2), (0, 1), (1, 1), (2, 1)])
            {
                await replicas[member]("stop");
                replicas[member] = await StartAsync(member, version);
                foreach (Func<string, Task<string>> replica in replicas)
                {
                    await replica("sell");
                    await replica("snapshot");
                    Exception failed = await Assert.ThrowsAnyAsync<Exception>(() => replica("fail"));
                    // While two builds run, another replica may record the failure before the sender has applied the command.
                    Assert.True(
                        failed is ArgumentOutOfRangeException || failed.Message.Contains("threw on another replica", StringComparison.Ordinal),
                        failed.ToString());
                    await replica("sell");
                    sold += 2;
                    Assert.All(await Task.WhenAll(replicas.Select(other => other("read"))), read => Assert.Equal($"{sold}", read));
                }
            }
        }
        finally
        {
            await Task.WhenAll(replicas.Select(replica => replica("stop")));
        }
    }
}
