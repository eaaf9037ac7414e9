using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/members.md, one cluster, one identity: clusters with the same name never mix their data.</summary>
public sealed class ClusterIdentityTests
{
    private const int PeerLost = 21;
    private const int ConnectionRefused = 23;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Members_that_bootstrap_together_share_one_identity_and_keep_it()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAllAsync();
        long identity = await UntilIdentifiedAsync(cluster);
        foreach (long id in (long[])[1, 2, 3])
            await cluster.StopAsync(id);
        await cluster.StartAllAsync();
        await cluster.UntilLeaderAsync();
        Assert.All(cluster.Nodes, node => Assert.Equal(identity, node.Status.Raft.Configuration.Identity));
    }

    [Long]
    [Fact]
    public async Task A_directory_of_another_cluster_with_the_same_name_is_refused_on_both_sides()
    {
        await using TestCluster cluster = new(3);
        await using TestCluster other = new(3);
        await Task.WhenAll(cluster.StartAllAsync(), other.StartAllAsync());
        await Task.WhenAll(UntilIdentifiedAsync(cluster), UntilIdentifiedAsync(other));
        await cluster[1].ProposeAsync(BitConverter.GetBytes(100), Token);
        await cluster.StopAsync(1);
        foreach (long id in (long[])[1, 2, 3])
            await other.StopAsync(id);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        Directory.Move(other.DirectoryOf(1), cluster.DirectoryOf(1));

        await cluster.StartAsync(1);

        const string Output = "members 1 and 2 belong to two different clusters with the name orders";
        await Until.True(() => IsReported(cluster, ConnectionRefused, "Node 1 ", Output), "member 1 says so");
        await Until.True(() => IsReported(cluster, PeerLost, "Node 2 ", Output), "member 2 says so");
        await cluster[2].ProposeAsync(BitConverter.GetBytes(101), Token);
        await cluster[3].ReadBarrierAsync(Token);
        Assert.Equal([100, 101], cluster.Machine(3).Commands.Select(command => BitConverter.ToInt32(command)));
        Assert.Empty(cluster.Machine(1).Commands);
        Assert.Null(cluster[1].Leader);

        // Follow the error's advice.
        await cluster.StopAsync(1);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        await cluster.StartAsync(1);
        await cluster[1].ReadBarrierAsync(Token);
        Assert.Equal([100, 101], cluster.Machine(1).Commands.Select(command => BitConverter.ToInt32(command)));
    }

    [Fact]
    public async Task The_error_for_a_missing_leader_lists_the_unreachable_members_and_the_reasons()
    {
        await using TestCluster cluster = new(2) { RequestTimeout = TimeSpan.FromMilliseconds(50) };
        await cluster.StartAsync(1);
        string expected = $"before the deadline. Member 2 at {cluster.AddressOf(2)} cannot be reached: ";
        await Until.True(
            async () =>
            {
                RaftKvException write = await Assert.ThrowsAsync<RaftKvException>(() => cluster[1].ProposeAsync(new byte[1], Token).AsTask());
                RaftKvException wait = await Assert.ThrowsAsync<RaftKvException>(() => cluster[1].WaitForLeaderAsync(Token));
                return write.Message.Contains(expected, StringComparison.Ordinal) && wait.Message.Contains(expected, StringComparison.Ordinal);
            },
            "both say so");
    }

    private static bool IsReported(TestCluster cluster, int eventId, string by, string text) => cluster.Log.LinesOf(eventId).Any(
        line => line.StartsWith(by, StringComparison.Ordinal) && line.Contains(text, StringComparison.Ordinal));

    private static async Task<long> UntilIdentifiedAsync(TestCluster cluster)
    {
        long identity = 0;
        await Until.True(
            () => cluster.Nodes.First().Status.Raft.Configuration is { Identity: not 0 and var drawn }
                && cluster.Nodes.All(node => IsSettled(node, identity = drawn)),
            "all members know the cluster's identity");
        return identity;
    }

    private static bool IsSettled(RaftNode node, long identity) => node.Status.Raft is { Configuration: var members } status
        && members.Identity == identity && status.Commit >= status.ConfigurationIndex;
}
