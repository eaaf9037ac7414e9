using RaftKv.Client;

namespace RaftKv.Released.Tests;

/// <summary>The server starts on the directories and snapshots of earlier releases with all their keys, leases, users and members.</summary>
[Long]
public sealed class ReleasedServerTests
{
    public static TheoryData<string> Releases() => [.. ReleaseManifest.Checked(since: "0.1", "server")];

    public static MatrixTheoryData<string, string> Directories() =>
        new(Releases().Select(release => release.Data), ["server", "taken-over", "restored", "restored-and-used"]);

    [Theory, Slow]
    [MemberData(nameof(Directories))]
    public async Task A_server_directory_opens_with_all_its_data_and_keeps_later_writes(string release, string name)
    {
        using ReleasedFiles files = new(release, name, "server");
        await OpensWholeAsync(files.PathOf(name), files.Seen(name == "restored" ? "server" : name));
    }

    [Theory, Slow]
    [MemberData(nameof(Releases))]
    public async Task A_server_snapshot_is_restored_with_all_its_data(string release)
    {
        using ReleasedFiles files = new(release, "snapshot", "server");
        await ServerProcess.RunAsync("snapshot", "restore", files.PathOf("snapshot.db"), $"--data-dir={files.PathOf("new")}", "--bump-revision=0");
        await OpensWholeAsync(files.PathOf("new"), files.Seen("server"));
    }

    private static async Task OpensWholeAsync(string directory, string seen)
    {
        await using (ServerProcess server = await ServerProcess.StartAloneAsync(ServerProcess.RaftKv, directory))
        {
            await using RaftKvClient root = server.Connect("root");
            Assert.Equal(seen, await Contents.DescribeServerAsync(root));
            await root.PutAsync("orders/today", "written today");
        }

        await using ServerProcess again = await ServerProcess.StartAloneAsync(ServerProcess.RaftKv, directory);
        await using RaftKvClient clerk = again.Connect("clerk");
        Assert.Equal("written today", (await clerk.GetAsync("orders/today"))?.ValueText);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(async () => await clerk.PutAsync("orders/today", "by who may only read"));
        Assert.Equal(RaftKvError.AccessDenied, refused.Error);
    }
}
