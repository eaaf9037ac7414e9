using RaftKv.Tests.Support;

namespace RaftKv.Etcd.Tests;

/// <summary>What people who run etcd type and put into scripts, and which answers with figures of its own.</summary>
public sealed class OperatorTests
{
    [Fact, External]
    public async Task A_server_serves_although_its_log_is_on_a_full_disk()
    {
        Assert.SkipUnless(File.Exists("/dev/full"), "There is no device that is always full.");
        await using TestServer server = await TestServer.StartAsync("--log-outputs=/dev/full,stdout");
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "put a b"));
        Assert.Single(server.Log.Split('\n'), line => line.StartsWith("the log cannot be written", StringComparison.Ordinal));
    }

    [Fact, External]
    public async Task Common_etcdctl_commands_succeed()
    {
        await using TestServer server = await TestServer.StartAsync(
            "--auto-compaction-mode=periodic", "--auto-compaction-retention=5m", "--quota-backend-bytes=8589934592", "--snapshot-count=10000");
        await Etcdctl.RunAsync(server, "put /registry/pods/a 1");
        (string Line, string Part)[] commands =
        [
            ("endpoint status --cluster -w table", "IS LEADER"),
            ("--write-out=table endpoint status --cluster", "true"),
            ("endpoint status -w json", "\"dbSizeInUse\":"),
            ("endpoint status -w fields", "\"RaftAppliedIndex\" :"),
            ("endpoint health --cluster", "is healthy"),
            ("endpoint health -w json", "\"health\":true"),
            ("endpoint hashkv --cluster -w table", "HASH"),
            ("member list --write-out=table", "started"),
            ("get / --prefix --keys-only --limit=1 -w json", "\"revision\":2"),
            ("compact 2", "compacted revision 2"),
            ("defrag --cluster", "Finished defragmenting etcd member"),
            ("version", "API version"),
        ];
        foreach ((string line, string part) in commands)
            Assert.Contains(part, await Etcdctl.RunAsync(server, line), StringComparison.Ordinal);
    }

    [Fact, External]
    public async Task A_full_store_refuses_puts_until_history_is_compacted_and_the_alarm_disarmed()
    {
        await using TestServer server = await TestServer.StartAsync("--quota-backend-bytes=2000000");
        string value = Incompressible.Text(100_000);
        string response = "OK\n";
        for (int i = 0; i < 60 && response == "OK\n"; i++)
            response = await Etcdctl.RunAsync(server, $"put big {value}");
        Assert.Contains("etcdserver: mvcc: database space exceeded", response, StringComparison.Ordinal);
        Assert.Contains("alarm:NOSPACE", await Etcdctl.RunAsync(server, "alarm list"), StringComparison.Ordinal);
        Assert.Contains(value, await Etcdctl.RunAsync(server, "get big"), StringComparison.Ordinal);

        string status = await Etcdctl.RunAsync(server, "get none -w json");
        string revision = status.Split("\"revision\":")[1].Split(',')[0];
        await Etcdctl.RunAsync(server, $"compact {revision} --physical");
        await Etcdctl.RunAsync(server, "alarm disarm");
        Assert.Equal("OK\n", await Etcdctl.RunAsync(server, "put small 1"));
    }
}
