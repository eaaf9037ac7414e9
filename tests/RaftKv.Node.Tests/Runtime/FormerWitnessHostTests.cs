using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>A host that was a group's witness is added back as a full member, on real sockets.</summary>
public sealed class FormerWitnessHostTests
{
    private const long Group = 5;

    private static readonly NodeId Third = new(3);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task A_former_witness_has_every_command_when_it_is_ready_and_leads(int quiesceTicks)
    {
        await using HostCluster cluster = new(3) { QuiesceTicks = quiesceTicks };
        await cluster.StartHostsAsync();
        await cluster.StartGroupAsync(Group, 1, 2);
        RaftNode first = cluster.Node(1, Group);
        EndPoint address = cluster[3].ListenEndPoint!;
        await WriteAsync(first, commands: 1);
        await first.Members.ChangeAsync(MembershipChange.AddWitness(Third, address), Token);
        await cluster.StartMemberAsync(3, Group, 1, 2, 3);
        await Until.True(() => cluster.Node(3, Group).Status.IsWitness, "host 3 is a witness");
        await WriteAsync(first, commands: 9);
        await Until.True(() => cluster.Node(3, Group).Status.Applied >= first.Status.Applied, "the witness has caught up");

        await cluster.StopHostAsync(3);
        await first.Members.RemoveAsync(Third, Token);
        await first.Members.AddAsync(Third, address, Token);
        await WriteAsync(first, commands: 2);
        await cluster.StartHostAsync(3);
        RaftNode third = await cluster.StartMemberAsync(3, Group, 1, 2, 3);
        await Until.True(() => third.Status is { IsReady: true } or { StopReason: not null }, "host 3 is ready");
        Assert.Null(third.Status.StopReason);
        await first.Members.MoveLeaderAsync(Third, Token);
        await cluster.Node(3, Group).ReadBarrierAsync(Token);

        Assert.Equal(12, cluster.Machine(3, Group).Count);
    }

    private static async Task WriteAsync(RaftNode node, int commands)
    {
        for (int i = 0; i < commands; i++)
            await node.ProposeAsync(new byte[] { 1 }, Token);
    }
}
