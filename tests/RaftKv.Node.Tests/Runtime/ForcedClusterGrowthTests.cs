using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="ClusterRecovery"/>: members with empty directories join a recovered cluster, whatever its size.</summary>
public sealed class ForcedClusterGrowthTests : ICommandResults
{
    [Theory, Long, Slow]
    [InlineData(JoinMethod.Peers, false)]
    [InlineData(JoinMethod.Peers, true)]
    [InlineData(JoinMethod.Added, false)]
    [InlineData(JoinMethod.JoinThrough, true)]
    [InlineData(JoinMethod.CustomTransport, false)]
    public async Task A_forced_cluster_grows_to_three_voters(JoinMethod method, bool bySnapshot)
    {
        await using RecoveredNodes cluster = new(method, bySnapshot);
        await cluster.FillAsync();
        await cluster.ForceAsync("new");

        await cluster.GrowAndLoseFirstMemberAsync();

        Assert.Equal(bySnapshot, cluster.Machine(2).WasLoaded);
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_cluster_that_is_forced_at_another_address_grows_to_three_voters(bool bySnapshot)
    {
        await using RecoveredNodes cluster = new(JoinMethod.Added, bySnapshot);
        await cluster.FillAsync();
        EndPoint address = cluster.Move(1);
        await cluster.ForceAsync("new");
        await cluster[1].Members.MoveAsync(cluster[1].NodeId, address);

        await cluster.GrowAndLoseFirstMemberAsync();
    }

    [Fact, Long]
    public async Task A_cluster_that_is_forced_back_to_its_old_name_rejects_an_old_member_and_grows()
    {
        await using RecoveredNodes cluster = new(JoinMethod.JoinThrough, bySnapshot: false);
        await cluster.FillAsync();
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        await Until.True(() => cluster[2].Status is { IsReady: true, Raft.Configuration.Voters.Length: 2 }, "member 2 votes");
        await cluster.StopAsync(2);
        foreach (string name in (string[])["new", "old"])
        {
            await cluster.StopAsync(1);
            await cluster.ForceAsync(name);
        }

        await cluster.StartAsync(2);

        await Until.True(() => cluster[1].Conflict?.Contains("two different clusters", StringComparison.Ordinal) == true, "member 2 is rejected");
        await cluster.StopAsync(2);
        Directory.Delete(cluster.DirectoryOf(2), recursive: true);
        await cluster.GrowAndLoseFirstMemberAsync();
    }

    [Theory, Long]
    [InlineData(JoinMethod.Peers)]
    [InlineData(JoinMethod.Added)]
    public async Task A_cluster_that_is_bootstrapped_from_existing_state_grows_to_three_voters(JoinMethod method)
    {
        await using RecoveredNodes cluster = new(method, bySnapshot: true);
        RaftNodeOptions options = cluster.Options(1);
        using (options.ListenSocket)
            ClusterRecovery.Found(options, PlaceValues);
        await cluster.StartAsync(1);

        await cluster.GrowAndLoseFirstMemberAsync();
    }

    [Fact, Long]
    public async Task A_host_joins_more_forced_groups_than_a_handshake_can_list()
    {
        using TemporaryFolder directory = new();
        using ReservedPort firstPort = new(), secondPort = new();
        // A group that the survivor's handshake omits is joined first, when the two hosts share no identity yet.
        GroupId[] groups = [.. Enumerable.Range(1, MemberIdentityInfo.GroupsPerHandshakeMax + 4).Reverse().Select(id => new GroupId(id))];
        Task<NodeHost> OpenAsync(int id, ReservedPort port, string clusterId) => NodeHost.OpenAsync(new RaftNodeOptions
        {
            NodeId = new NodeId(id), ClusterId = clusterId, DataDirectory = Path.Combine(directory.Path, $"{id}"), ListenSocket = port.Bind(),
            Members = id == 1 ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = port.Address } : [], JoinsExisting = id > 1,
            RequestTimeout = Until.WaitLimit, StopTimeout = TimeSpan.FromSeconds(1), LogBytesKeptMax = 0, ReleaseEntriesMin = 1,
        });
        await using (NodeHost old = await OpenAsync(1, firstPort, "old"))
        {
            await Task.WhenAll(groups.Select(async group =>
            {
                RaftNode node = await old.StartGroupAsync(group, [], new InMemoryList { CheckpointBytes = 1 });
                await Until.Bootstrapped(node);
                CommandResult result = await node.ProposeAsync(new[] { (byte)group.Value });
                await Until.True(() => node.Status.Raft.Base == result.Position, "the command is released");
            }));
        }
        ClusterRecovery.ForceNewCluster(Path.Combine(directory.Path, "1"), "new");
        await using NodeHost survivor = await OpenAsync(1, firstPort, "new"), joiner = await OpenAsync(2, secondPort, "new");

        foreach (GroupId group in groups)
            await (await survivor.StartGroupAsync(group, [], new InMemoryList())).Members.AddAsync(joiner.NodeId, secondPort.Address);

        foreach (GroupId[] batch in (GroupId[][])[groups[1..2], [groups[0], .. groups[2..]]])
        {
            await Task.WhenAll(batch.Select(async group =>
            {
                InMemoryList machine = new();
                RaftNode node = await joiner.StartGroupAsync(group, [], machine);
                await Until.True(() => node.Conflict is not null || node.Status.Raft.Configuration.IsVoter(joiner.NodeId), "the new member votes");
                Assert.Null(node.Conflict);
                Assert.Equal([[(byte)group.Value]], machine.Commands);
            }));
        }
    }

    bool ICommandResults.IsAwaited(int position) => false;

    void ICommandResults.Set(int position, ReadOnlyMemory<byte> result)
    {
    }

    private LogPosition PlaceValues(IStorageDirectory directory)
    {
        InMemoryList list = new();
        list.Open(directory);
        IStateMachine machine = list;
        foreach (byte[] value in RecoveredCluster.Values)
            machine.Apply([new Command(new LogPosition(new Term(2), machine.Applied.Index.Next), value)], this);
        machine.Checkpoint();
        return machine.Durable;
    }
}
