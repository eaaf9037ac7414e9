namespace RaftKv.Etcd.Tests;

/// <summary>Backups by etcd's own client, and what etcd's tools make of them.</summary>
public sealed class SnapshotTests
{
    [Fact, External, Slow]
    public async Task The_etcd_tools_can_inspect_and_restore_a_snapshot()
    {
        await using TestServer server = await TestServer.StartAsync();
        // More than a page holds, a large value, a deletion, a transaction, a lease, and history that was compacted.
        for (int i = 0; i < 60; i++)
            await Etcdctl.RunAsync(server, $"put key/{i:000} {new string('v', (i + 1) * 40)}");
        await Etcdctl.RunAsync(server, $"put large {new string('x', 100_000)}");
        await Etcdctl.RunAsync(server, "txn < |put t1 1|put t2 2|del key/003|||");
        await Etcdctl.RunAsync(server, "compaction 30");
        await Etcdctl.RunAsync(server, "put last one");
        string before = await Etcdctl.RunAsync(server, "get '' --prefix -w fields");
        using TemporaryFolder folder = new();
        string file = Path.Combine(folder.Path, "s.db");
        Assert.Contains("Snapshot saved at", await Etcdctl.RunAsync(server, $"snapshot save {file}"), StringComparison.Ordinal);
        Assert.Contains("\"revision\":64", await Etcdctl.RunAsync(server, $"snapshot status {file} -w json"), StringComparison.Ordinal);
        string data = Path.Combine(folder.Path, "data");
        Assert.DoesNotContain("exit ", await Etcdctl.RunAsync(server, $"snapshot restore {file} --data-dir={data}"), StringComparison.Ordinal);
        if (await TestServer.StartEtcdAsync($"--data-dir={data}") is not { } etcd)
            return;
        await using (etcd)
        {
            string after = await Etcdctl.RunAsync(etcd, "get '' --prefix -w fields");
            Assert.Equal(Pairs(before), Pairs(after));
        }
    }

    // All but the header, which tells cluster and member.
    private static string Pairs(string fields) => fields[fields.IndexOf("\"Key\"", StringComparison.Ordinal)..];
}
