using System.Text.RegularExpressions;

namespace RaftKv.Etcd.Tests;

/// <summary>Three members as processes: any takes any request, one may die, another may come.</summary>
public sealed partial class ClusterTests
{
    [Fact, External, Slow]
    public async Task A_cluster_serves_on_every_member_changes_its_membership_and_survives_a_member_failure()
    {
        TestServer[] members = await TestServer.StartThreeAsync();
        try
        {
            Assert.Equal("OK\n", await Etcdctl.RunAsync(members[0], "put greeting hello"));
            string lease = LeaseId().Match(await Etcdctl.RunAsync(members[1], "lease grant 60")).Value;
            Assert.Contains("keepalived", await Etcdctl.RunAsync(members[2], $"lease keep-alive --once {lease}"), StringComparison.Ordinal);
            string[] list = (await Etcdctl.RunAsync(members[2], "member list")).Split('\n');
            Assert.Equal(3, list.Count(line => line.Contains(", started, ", StringComparison.Ordinal)));

            int port = TestServer.FreePort();
            string added = await Etcdctl.RunAsync(members[1], $"member add d --peer-urls=http://127.0.0.1:{port}");
            await using (TestServer fourth = await TestServer.StartAddedAsync("d", port, InitialCluster().Match(added).Groups[1].Value))
                Assert.Equal("greeting\nhello\n", await Etcdctl.RunAsync(fourth, "get greeting"));
            list = (await Etcdctl.RunAsync(members[1], "member list")).Split('\n');
            string id = list.First(line => line.Contains(", d, ", StringComparison.Ordinal)).Split(',')[0];
            Assert.Contains("removed from cluster", await Etcdctl.RunAsync(members[1], $"member remove {id}"), StringComparison.Ordinal);

            await members[0].DisposeAsync();
            Assert.Equal("OK\n", await Etcdctl.RunAsync(members[1], "put greeting again"));
            Assert.Equal("greeting\nagain\n", await Etcdctl.RunAsync(members[2], "get greeting"));
        }
        finally
        {
            foreach (TestServer member in members)
                await member.DisposeAsync();
        }
    }

    [Fact, External, Slow]
    public async Task Every_member_refuses_to_promote_an_unstarted_learner_or_remove_an_essential_voter()
    {
        Programs.Require("etcdctl");
        TestServer[] members = await TestServer.StartThreeAsync();
        try
        {
            await Etcdctl.RunAsync(members[0], $"member add d --learner --peer-urls=http://127.0.0.1:{TestServer.FreePort()}");
            string[] list = (await Etcdctl.RunAsync(members[0], "member list")).Split('\n');
            string IdOf(string part) => list.First(line => line.Contains(part, StringComparison.Ordinal)).Split(',')[0];
            foreach (TestServer member in members)
            {
                await Etcdctl.RunAsync(member, "put greeting hello");
                string promoted = await Etcdctl.RunAsync(member, $"member promote {IdOf(", unstarted, ")}");
                Assert.Contains("can only promote a learner member which is in sync with leader", promoted, StringComparison.Ordinal);
            }

            await members[0].DisposeAsync();
            foreach (TestServer member in members[1..])
            {
                Assert.Equal("OK\n", await Etcdctl.RunAsync(member, "put greeting again"));
                string removed = await Etcdctl.RunAsync(member, $"member remove {IdOf(", b, ")}");
                Assert.Contains("etcdserver: unhealthy cluster", removed, StringComparison.Ordinal);
            }
            Assert.Contains("removed from cluster", await Etcdctl.RunAsync(members[1], $"member remove {IdOf(", a, ")}"), StringComparison.Ordinal);
        }
        finally
        {
            foreach (TestServer member in members)
                await member.DisposeAsync();
        }
    }

    [GeneratedRegex("[0-9a-f]{16}")]
    private static partial Regex LeaseId();

    [GeneratedRegex("ETCD_INITIAL_CLUSTER=\"([^\"]*)\"")]
    private static partial Regex InitialCluster();
}
