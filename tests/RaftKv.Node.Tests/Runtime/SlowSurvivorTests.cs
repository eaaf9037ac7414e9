using System.Net.Sockets;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/members.md, one cluster, one identity. A socket that only listens behaves like a paused process.</summary>
public sealed class SlowSurvivorTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Fact]
    public async Task Empty_members_do_not_bootstrap_while_a_survivor_is_slow_to_respond()
    {
        await using TestCluster cluster = new(3) { TickInterval = TimeSpan.FromMilliseconds(50) };
        await cluster.StartAllAsync();
        await cluster[1].ProposeAsync(new byte[1], Token);
        foreach (long id in (long[])[1, 2, 3])
            await cluster.StopAsync(id);
        Directory.Delete(cluster.DirectoryOf(2), recursive: true);
        Directory.Delete(cluster.DirectoryOf(3), recursive: true);

        using Socket paused = Loopback.Bind(cluster.AddressOf(1).Port);
        paused.Listen();
        await cluster.StartAsync(2);
        await cluster.StartAsync(3);
        await UntilBothReportAsync(cluster, "one may exist at member 1");

        await using RaftNode survivor = await RaftNode.StartAsync(cluster.Options(1, paused), store => new ListMachine(store, 100));
        await UntilBothReportAsync(cluster, "stop member 1, recover");
    }

    [Long]
    [Fact]
    public async Task A_quorum_eventually_bootstraps_despite_a_port_that_never_responds()
    {
        await using TestCluster cluster = new(3) { TickInterval = TimeSpan.FromMilliseconds(5) };
        using Socket proxy = Loopback.Bind(cluster.AddressOf(1).Port);
        proxy.Listen();

        await cluster.StartAsync(2);
        await cluster.StartAsync(3);

        Assert.NotNull(await cluster.UntilLeaderAsync());
    }

    private static async Task UntilBothReportAsync(TestCluster cluster, string text)
    {
        await Until.True(
            () => cluster.Nodes.All(node => node.Leader is not null || node.Status.NotReadyReason?.Contains(text, StringComparison.Ordinal) == true),
            $"both say '{text}'");
        Assert.All(cluster.Nodes, node => Assert.Null(node.Leader));
    }
}
