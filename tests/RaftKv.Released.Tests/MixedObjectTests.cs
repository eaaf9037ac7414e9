using System.Net;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;

namespace RaftKv.Released.Tests;

/// <summary>Replicas of an object run with a release's libraries and with today's in one cluster.</summary>
public sealed class MixedObjectTests
{
    [Fact, External, Slow]
    public async Task An_object_is_upgraded_from_the_released_libraries_to_the_current_ones_and_rolled_back()
    {
        LibraryContext libraries = LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Task<Func<string, Task<string>>> StartAsync(int member, int version) => version == 2
            ? ShopReplica.StartAsync(folder.Path, member, addresses, version)
            : StartIn(libraries, folder.Path, member, addresses);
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
                    await Until.True(() => TrySnapshotAsync(replica), "a snapshot is stored");
                    Assert.False(await TryAsync(replica, "fail"));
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

    [Theory, External, Slow]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Both_releases_agree_on_the_outcome_of_a_command_that_only_one_can_apply(bool isReleaseFixed)
    {
        (LibraryContext released, LibraryContext today) = (LastRelease(), new LibraryContext(AppContext.BaseDirectory));
        (LibraryContext canary, LibraryContext others) = isReleaseFixed ? (released, today) : (today, released);
        canary.Call<bool>(typeof(ShopReplica), nameof(ShopReplica.Fix));
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Func<string, Task<string>>[] replicas =
            await Task.WhenAll(new[] { canary, others, others }.Select((libraries, member) => StartIn(libraries, folder.Path, member, addresses)));
        try
        {
            await Task.WhenAll(replicas.Select(replica => replica("read")));
            int sold = 0;
            for (int i = 0; i < 12; i++)
            {
                sold -= await TryAsync(replicas[i % 3], "return") ? 1 : 0;
                Assert.All(await Task.WhenAll(replicas.Select(replica => replica("read"))), read => Assert.Equal($"{sold}", read));
            }
        }
        finally
        {
            await Task.WhenAll(replicas.Select(replica => replica("stop")));
        }
    }

    internal static LibraryContext LastRelease() => new(Path.GetDirectoryName(Requires.Release())!);

    internal static LibraryContext BridgeRelease() => new(Path.GetDirectoryName(Requires.Release(ReleaseManifest.Bridge))!);

    private static Task<Func<string, Task<string>>> StartIn(LibraryContext libraries, string directory, int member, IPEndPoint[] addresses) =>
        libraries.Call<Task<Func<string, Task<string>>>>(typeof(ShopReplica), nameof(ShopReplica.StartAsync), directory, member, addresses, 1);

    // The older build abandons its snapshot if the newer one declares its properties or stores a snapshot meanwhile. Its caller must try again.
    private static async Task<bool> TrySnapshotAsync(Func<string, Task<string>> replica)
    {
        try
        {
            await replica("snapshot");
            return true;
        }
        catch (Exception failed) when (failed.Message.Contains("another build changed the object meanwhile", StringComparison.Ordinal))
        {
            return false;
        }
    }

    // Each copy of the libraries has its own exception type, so the message tells that another replica has recorded the failure.
    private static async Task<bool> TryAsync(Func<string, Task<string>> replica, string command)
    {
        try
        {
            await replica(command);
            return true;
        }
        catch (Exception failed)
            when (failed is ArgumentOutOfRangeException || failed.Message.Contains("threw on another replica", StringComparison.Ordinal))
        {
            return false;
        }
    }
}
