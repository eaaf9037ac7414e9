using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RaftNodeOptions.Members"/>: how the option is checked against an existing directory.</summary>
public sealed class MembersGivenLaterTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replicas_that_first_ran_alone_do_not_become_three_leaders(bool namedItself)
    {
        await using TestCluster cluster = new(3);
        foreach (long id in (long[])[1, 2, 3])
        {
            RaftNode alone = await cluster.StartOtherwiseAsync(id, id, cluster.AddressOf(id), namedItself ? [id] : []);
            await alone.ProposeAsync(BitConverter.GetBytes(id), Token);
            await cluster.StopAsync(id);
        }
        foreach (long id in (long[])[1, 2, 3])
        {
            RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartAsync(id));
            Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
            string output = $"holds a cluster bootstrapped with member {id}, but Members also lists members";
            Assert.Contains(output, refused.Message, StringComparison.Ordinal);
        }
    }

    [Long]
    [Fact]
    public async Task Data_that_a_member_wrote_alone_is_kept_when_others_join()
    {
        await using TestCluster cluster = new(3);
        await (await cluster.StartOtherwiseAsync(1, 1, cluster.AddressOf(1))).ProposeAsync(BitConverter.GetBytes(7), Token);
        await cluster.StopAsync(1);
        await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartAsync(1));

        // Follow the error's advice.
        await (await cluster.StartOtherwiseAsync(1, 1, cluster.AddressOf(1), 1)).Members.MoveAsync(new NodeId(1), cluster.AddressOf(1), Token);
        await cluster.StartJoiningAsync(2, through: 1);
        await cluster.StartJoiningAsync(3, through: 1);
        await cluster[3].ReadBarrierAsync(Token);
        Assert.Equal([7], cluster.Machine(3).Commands.Select(command => BitConverter.ToInt32(command)));

        await Until.True(() => cluster[1].Status.Raft.Configuration.Voters.Length == 3, "all of them vote");
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await cluster[1].ReadBarrierAsync(Token);
    }

    [Fact]
    public async Task The_initial_member_list_stays_valid_after_membership_changes()
    {
        await using TestCluster cluster = new(3);
        await cluster.StartAllAsync();
        await cluster[1].ProposeAsync(BitConverter.GetBytes(7), Token);
        foreach (long id in (long[])[2, 3])
        {
            await cluster[1].Members.RemoveAsync(new NodeId(id), Token);
            await cluster.StopAsync(id);
        }
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        await cluster[1].ReadBarrierAsync(Token);
        Assert.Equal([new NodeId(1)], cluster[1].Status.Raft.Configuration.Members());
    }

    [Long]
    [Fact]
    public async Task A_standalone_store_cannot_join_another_cluster()
    {
        await using TestCluster cluster = new(1);
        await cluster.StartAllAsync();
        await (await cluster.StartOtherwiseAsync(4, 4, cluster.AddressOf(4))).ProposeAsync(BitConverter.GetBytes(7), Token);
        await cluster.StopAsync(4);
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartJoiningAsync(4, through: 1));
        Assert.Equal(RaftKvError.WrongDirectory, refused.Error);
        Assert.Contains("holds a cluster that member 4 bootstrapped alone", refused.Message, StringComparison.Ordinal);
    }

    [Long]
    [Fact]
    public async Task A_member_that_is_listed_later_logs_that_it_must_be_added_and_keeps_running()
    {
        await using TestCluster cluster = new(3);
        foreach (long id in (long[])[1, 2])
            await cluster.StartOtherwiseAsync(id, id, cluster.AddressOf(id), 1, 2);
        await cluster[1].ProposeAsync(BitConverter.GetBytes(7), Token);
        await Until.True(() => cluster.Nodes.All(node => node.Status.Raft.Configuration.Identity != 0), "the cluster has an identity");

        await cluster.StartAsync(3);
        await Until.True(
            () => cluster.Log.LinesOf(21).Any(line => line.StartsWith("Node 3 ", StringComparison.Ordinal)
                && line.Contains("does not belong to the cluster orders", StringComparison.Ordinal)
                && line.Contains("add it with ClusterMembers.AddAsync", StringComparison.Ordinal)),
            "it is told what to do");
        await cluster[1].Members.AddAsync(new NodeId(3), cluster.AddressOf(3), Token);
        await cluster[3].ReadBarrierAsync(Token);
        Assert.Null(cluster[3].Status.StopReason);
    }
}
