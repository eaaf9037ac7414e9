using RaftKv.Etcd.Tests.Support;
using RaftKv.EtcdSamples;

namespace RaftKv.Etcd.Tests;

/// <summary>Clusters of three, each member with its own directory.</summary>
public sealed class TakeoverClusterTests
{
    private static readonly (string Name, int Port)[] Members = [("r1", 54180), ("r2", 54280), ("r3", 54380)];

    private static readonly string Cluster = string.Join(',', Members.Select(member => $"{member.Name}=http://127.0.0.1:{member.Port}"));

    /// <summary>The second one was killed right after an answer to a put that no member knew to be committed.</summary>
    [Theory, External, Slow]
    [InlineData("restored-three-3.5.30")]
    [InlineData("killed-three-3.5.30")]
    public async Task All_members_of_a_taken_over_cluster_start_with_every_acknowledged_write(string name)
    {
        // The directories say where the members reach each other.
        using IDisposable reservation = await FixedPorts.ReserveAsync(Members[0].Port);
        using ReservedPorts ports = new();
        foreach ((string _, int port) in Members)
            await ports.AddAsync(port);
        using EtcdSample sample = new(name);
        TestServer[] servers = await Task.WhenAll(Members.Select(member => TestServer.StartAsync(
            $"--name={member.Name}", $"--data-dir={Path.Combine(sample.Root, member.Name)}", $"--initial-cluster={Cluster}",
            $"--listen-peer-urls=http://127.0.0.1:{member.Port}", $"--initial-advertise-peer-urls=http://127.0.0.1:{member.Port}")));
        try
        {
            foreach (TestServer server in servers)
                await ExpectedState.RequireAsync(server, sample);
            Assert.Equal("OK\n", await Etcdctl.RunAsync(servers[0], "put after 1"));
            // A hash is of the member's own state, so each has to have applied the put.
            foreach (TestServer server in servers)
                Assert.Equal("after\n1\n", await Etcdctl.RunAsync(server, "get after"));
            string[] hashes = await Task.WhenAll(servers.Select(async server =>
                (await Etcdctl.RunAsync(server, "endpoint hashkv")).Split(", ")[1]));
            Assert.Single(hashes.Distinct());
        }
        finally
        {
            foreach (TestServer server in servers)
                await server.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_learner_remains_a_learner_after_takeover_until_it_is_promoted()
    {
        using TemporaryFolder data = new();
        (int voter, int learner) = (TestServer.FreePort(), TestServer.FreePort());
        string[] Flags(string name, int port, string cluster) =>
        [
            $"--name={name}", $"--data-dir={Path.Combine(data.Path, name)}", $"--initial-cluster={cluster}",
            $"--listen-peer-urls=http://127.0.0.1:{port}", $"--initial-advertise-peer-urls=http://127.0.0.1:{port}",
        ];
        string[] first = Flags("a", voter, $"a=http://127.0.0.1:{voter}");
        string[] second = [.. Flags("b", learner, $"a=http://127.0.0.1:{voter},b=http://127.0.0.1:{learner}"), "--initial-cluster-state=existing"];
        if (await TestServer.StartEtcdAsync(first) is not { } etcd)
            return;
        await using (etcd)
        {
            Assert.Contains("added to cluster", await Etcdctl.RunAsync(etcd, $"member add b --learner --peer-urls=http://127.0.0.1:{learner}"),
                StringComparison.Ordinal);
            await using TestServer? joined = await TestServer.StartEtcdAsync(second);
            Assert.Equal("OK\n", await Etcdctl.RunAsync(etcd, "put k v"));
        }
        TestServer[] servers = await Task.WhenAll(TestServer.StartAsync(first), TestServer.StartAsync(second));
        await using TestServer a = servers[0];
        await using TestServer b = servers[1];
        string line = (await Etcdctl.RunAsync(a, "member list")).Split('\n').Single(member => member.EndsWith("true", StringComparison.Ordinal));
        Assert.Contains(" b,", line, StringComparison.Ordinal);
        await Until.True(
            async () => (await Etcdctl.RunAsync(a, $"member promote {line.Split(',')[0]}")).Contains("promoted", StringComparison.Ordinal),
            "the learner has caught up and is promoted");
        Assert.Equal("k\nv\n", await Etcdctl.RunAsync(b, "get k"));
    }

    [Fact, External]
    public async Task A_surviving_member_starts_alone_with_force_new_cluster()
    {
        using EtcdSample sample = new("killed-three-3.5.30");
        await using TestServer server = await TestServer.StartAsync($"--data-dir={Path.Combine(sample.Root, "r2")}", "--force-new-cluster");
        Assert.Contains("acked-last", await Etcdctl.RunAsync(server, "get acked-last"), StringComparison.Ordinal);
        Assert.Single((await Etcdctl.RunAsync(server, "member list")).Split('\n', StringSplitOptions.RemoveEmptyEntries));
    }
}
