using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/operating/operations.md: settings are copied, and two processes use the same member ID.</summary>
public sealed class SameNodeIdTests
{
    private const int SameNodeId = 26;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Fact]
    public async Task A_duplicate_process_in_a_running_cluster_is_rejected_and_both_processes_report_it()
    {
        // The term is compared below, so a busy machine must not cause an election.
        await using TestCluster cluster = new(3) { RequestTimeout = TimeSpan.FromSeconds(30), TickInterval = TimeSpan.FromMilliseconds(100) };
        await cluster.StartAllAsync();
        await cluster[2].ProposeAsync(BitConverter.GetBytes(1), Token);
        await Until.True(() => cluster.Nodes.All(node => node.Leader is not null), "all members know the leader");
        int[] before = [.. cluster.Nodes.Select(node => (int)node.Status.Raft.Term.Value)];

        RaftNode second = await cluster.StartOtherwiseAsync(9, 2, cluster.AddressOf(9), 1, 2, 3);

        await Until.True(() => IsReported(cluster, "the other one connects to member"), "the member is told");
        await Until.True(() => IsReported(cluster, "member 1 at") || IsReported(cluster, "member 3 at"), "the other process is told");
        Assert.Contains("two processes claim to be member 2", second.Conflict, StringComparison.Ordinal);
        for (int i = 2; i <= 50; i++)
            await cluster[2].ProposeAsync(BitConverter.GetBytes(i), Token);
        Assert.Equal(before, cluster.Nodes.Take(3).Select(node => (int)node.Status.Raft.Term.Value));
        Assert.Null(second.Leader);
        string[] connections = [.. Enumerable.Range(20, 10).SelectMany(id => cluster.Log.LinesOf(id))];
        Assert.True(connections.Length < 60, string.Join('\n', connections));
    }

    [Fact]
    public async Task A_new_cluster_elects_a_leader_despite_a_duplicate_process()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        // It has the settings of member 2, except for its listen address.
        await cluster.StartOtherwiseAsync(3, 2, cluster.AddressOf(3), 1, 2, 3);
        await cluster[1].ProposeAsync(BitConverter.GetBytes(1), Token);
        await cluster[2].ReadBarrierAsync(Token);
        await Until.True(() => IsReported(cluster, "member 1 at"), "the second process is told");
    }

    [Fact]
    public void The_status_shows_a_conflict_by_the_time_it_is_logged()
    {
        LineLogger log = new();
        ClusterConflictReporter conflicts = new(new NodeId(2), "orders", log, new ManualTime(), static () => null);
        string? status = null;
        log.Logged = () => status = conflicts.CurrentConflict;

        conflicts.ReportDuplicateMemberId("the other one connects to member 1", wasFoundByProbe: false);

        Assert.Equal($"Node 2: {status}", Assert.Single(log.LinesOf(SameNodeId)));
    }

    private static bool IsReported(TestCluster cluster, string text) => cluster.Log.LinesOf(SameNodeId).Any(
        line => line.StartsWith("Node 2: two processes claim to be member 2", StringComparison.Ordinal)
            && line.Contains(text, StringComparison.Ordinal));
}
