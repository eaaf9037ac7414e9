using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>
/// Member 1 of a cluster that grew from one member to three loses its disk, and its settings still list only itself. Each bootstrap first listens
/// for more than a second.
/// </summary>
[Long]
public sealed class GrownClusterTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_first_member_rejoins_with_an_empty_directory_and_its_old_settings()
    {
        await using TestCluster cluster = await GrowAndWipeFirstMemberAsync();

        await cluster.StartAsync(1);

        // On a busy machine the others may dial too late. The member then stops, and the operator repeats the start.
        for (int attempt = 0; attempt < 5 && await StopsInsteadOfRejoiningAsync(cluster); attempt++)
            await RestartEmptyAsync(cluster);
        Assert.Equal(3, cluster[1].Status.Raft.Configuration.Voters.Length);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await cluster[1].ProposeAsync(new byte[] { 8 }, Token);
        Assert.Equal([[7], [8]], cluster.Machine(1).Commands);
    }

    [Fact]
    public async Task A_second_cluster_stops_once_the_first_has_a_leader_but_not_for_a_stray_member()
    {
        await using TestCluster cluster = await GrowAndWipeFirstMemberAsync();
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        await cluster.StartAsync(1);
        await Until.True(() => cluster[1].Status.Raft.Configuration.Identity != 0, "member 1 has bootstrapped a second cluster");

        await cluster.StartJoiningAsync(2);
        await Until.True(() => cluster[1].Conflict is not null, "member 1 has met member 2");
        await cluster[1].ProposeAsync(new byte[] { 9 }, Token);

        await cluster.StartJoiningAsync(3);
        await Until.True(() => cluster[1].Stopped.IsCompleted, "member 1 stops");
        Assert.Contains("another cluster with the same name has a leader", (await cluster[1].Stopped)!.Message, StringComparison.Ordinal);
        await cluster[2].ProposeAsync(new byte[] { 8 }, Token);
        await cluster.StopAsync(1);
        Assert.Equal(RaftKvError.WrongDirectory, (await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartAsync(1))).Error);

        ClusterRecovery.ForceNewCluster(cluster.DirectoryOf(1), cluster.ClusterIds[1] = "apart");
        await cluster.StartAsync(1);
        await cluster[1].ReadBarrierAsync(Token);
        Assert.Equal([[9]], cluster.Machine(1).Commands);
    }

    private static async Task<bool> StopsInsteadOfRejoiningAsync(TestCluster cluster)
    {
        await Until.True(
            () => cluster[1].Stopped.IsCompleted || cluster[1].Status is { IsReady: true, Raft.Configuration.Voters.Length: 3 },
            "member 1 has rejoined or stopped");
        return cluster[1].Stopped.IsCompleted;
    }

    private static async Task RestartEmptyAsync(TestCluster cluster)
    {
        await cluster.StopAsync(1);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        await cluster.StartAsync(1);
    }

    private static async Task<TestCluster> GrowAndWipeFirstMemberAsync()
    {
        TestCluster cluster = new(1) { Travels = true, StopTimeout = TimeSpan.FromSeconds(1) };
        await cluster.StartAsync(1);
        await cluster[1].ProposeAsync(new byte[] { 7 }, Token);
        await cluster.StartJoiningAsync(2, through: 1);
        await cluster.StartJoiningAsync(3, through: 1);
        await Until.True(
            () => cluster.Nodes.All(node => node.Status.Raft is { Configuration: { Voters.Length: 3, Incarnations.Length: 3, IsJoint: false } } raft
                && raft.Commit == raft.Last.Index),
            "the cluster has three voters");
        await cluster.StopAsync(1);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        return cluster;
    }
}
