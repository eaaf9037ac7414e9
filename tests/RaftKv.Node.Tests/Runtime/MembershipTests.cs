using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="ClusterMembers"/>: members come and go over real sockets.</summary>
public sealed class MembershipTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cluster_grows_from_one_member_to_three_and_the_first_member_can_leave()
    {
        await using TestCluster cluster = new(1);
        await cluster.StartAllAsync();
        await cluster[1].ProposeAsync(BitConverter.GetBytes(1), Token);
        foreach (long id in (long[])[2, 3])
        {
            EndPoint address = await cluster.StartJoiningAsync(id);
            await cluster[1].Members.AddAsync(new NodeId(id), address, Token);
            await Until.True(() => cluster[1].Members.List().All(member => member.Kind == MemberKind.Voter), "it has caught up");
        }
        await Until.True(
            () => cluster.Nodes.Any(node => node.Members.List().All(member => member is { Lag: 0, IsActive: true })),
            "whoever leads says that nobody lags");
        await cluster[3].ProposeAsync(BitConverter.GetBytes(2), Token);
        await cluster[1].Members.RemoveAsync(new NodeId(1), Token);
        RaftKvException? ended = await cluster[1].Stopped.WaitAsync(Token);
        Assert.Equal(RaftKvError.Removed, ended?.Error);
        await cluster[2].ProposeAsync(BitConverter.GetBytes(3), Token);
        await cluster[3].ReadBarrierAsync(Token);
        Assert.Equal([1, 2, 3], cluster.Machine(3).Commands.Select(command => BitConverter.ToInt32(command)));
    }

    [Long]
    [Fact]
    public async Task A_member_that_was_removed_while_down_stops_when_it_restarts()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        foreach (RaftNode node in cluster.Nodes)
            await Until.Bootstrapped(node);
        NodeId gone = cluster.Nodes.First(node => node != leader).NodeId;
        await cluster.StopAsync(gone.Value);
        await (await cluster.UntilLeaderAsync()).Members.RemoveAsync(gone, Token);
        await cluster.StartAsync(gone.Value);
        RaftKvException? ended = await cluster[gone.Value].Stopped.WaitAsync(Token);
        Assert.Equal(RaftKvError.Removed, ended?.Error);
    }

    // The leader stops as soon as it is removed, often before it has sent its response.
    [Fact]
    public async Task A_leader_is_removed_through_another_member()
    {
        await using TestCluster cluster = new(5);
        await cluster.StartAllAsync();
        foreach (RaftNode node in cluster.Nodes)
            await Until.Bootstrapped(node);
        for (int left = 5; left > 2; left--)
        {
            RaftNode leader = await cluster.UntilLeaderAsync();
            RaftNode requested = cluster.Nodes.Last(node => node != leader);
            await requested.Members.RemoveAsync(leader.NodeId, Token);
            Assert.Equal(RaftKvError.Removed, (await leader.Stopped.WaitAsync(Token))?.Error);
            await Until.True(() => requested.Members.List().Count == left - 1, "the member that was asked knows of it");
            await cluster.StopAsync(leader.NodeId.Value);
        }
    }

    [Long]
    [Fact]
    public async Task A_moved_member_continues_at_its_new_address()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        long moved = cluster.Nodes.First(node => node != leader).NodeId.Value;
        await cluster.StopAsync(moved);
        EndPoint address = await cluster.StartElsewhereAsync(moved);
        await leader.Members.ChangeAsync(MembershipChange.Move(new NodeId(moved), address), Token);
        await leader.ProposeAsync(BitConverter.GetBytes(7), Token);
        await cluster[moved].ReadBarrierAsync(Token);
        Assert.Single(cluster.Machine(moved).Commands);
        await Until.True(() => cluster[moved].Members.List().Any(member => member.Address!.Equals(address)), "it is on record");
    }
}
