using RaftKv.Etcd.Tests.Support;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests;

/// <summary>A server that starts on the directory of a stopped etcd answers what that etcd answered.</summary>
public sealed class TakeoverTests
{
    [Theory]
    [InlineData("single-3.4.23")]
    [InlineData("single-3.5.30")]
    [InlineData("replay-3.5.30")]
    public async Task A_taken_over_member_serves_all_its_data_and_leaves_the_etcd_files_unchanged(string name)
    {
        using EtcdSample sample = new(name);
        Dictionary<string, byte[]> before = Files(sample.Root);
        await using (TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}"))
            await ExpectedState.RequireAsync(server, sample);
        // Once more, from what it has made of it.
        await using (TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}"))
            await ExpectedState.RequireAsync(server, sample);
        Dictionary<string, byte[]> after = Files(sample.Root);
        Assert.All(before, file => Assert.Equal(file.Value, after[file.Key]));
    }

    [Theory]
    [InlineData("3.6.0")]
    [InlineData("3.7.0")]
    public async Task A_directory_of_a_later_etcd_version_starts_with_the_members_from_its_database(string version)
    {
        using EtcdSample sample = new("single-3.5.30");
        LaterEtcd.ConvertDirectory(sample.Root, version);
        await using TestServer server = await TestServer.StartAsync($"--data-dir={sample.Root}");
        await ExpectedState.RequireAsync(server, sample);
    }

    [Theory]
    [InlineData("3.7.0", "can be taken over: true")]
    [InlineData("3.8.0", "is from etcd 3.8.0, but this release supports files up to 3.7")]
    public async Task Snapshots_of_etcd_versions_up_to_3_7_are_supported(string version, string response)
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        (string snapshot, string restored) = (Path.Combine(sample.Root, "snapshot.db"), $"--data-dir={Path.Combine(sample.Root, "restored")}");
        LaterEtcd.ConvertDatabase(snapshot, version, hasDigest: true);
        await Tool.SucceedAsync("snapshot", "restore", snapshot, restored);
        Assert.Contains(response, (await Tool.RunAsync("check-etcd", restored)).Output, StringComparison.Ordinal);
    }

    private static Dictionary<string, byte[]> Files(string root) => Directory.GetFiles(Path.Combine(root, "member"), "*", SearchOption.AllDirectories)
        .Where(file => !file.Contains("/member/raftkv/", StringComparison.Ordinal)).ToDictionary(file => file, File.ReadAllBytes);
}
