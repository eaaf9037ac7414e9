using RaftKv.Client;
using RaftKv.Node;

namespace RaftKv.Released.Tests;

/// <summary>A cluster that a release has forced takes new members, even if their catch-up begins with megabytes of the old cluster's log.</summary>
[Long]
public sealed class ReleasedForcedClusterTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithRecoveries), MemberType = typeof(ReleasedFiles))]
    public async Task A_forced_store_grows_to_three_voters_that_keep_its_data_after_it_stops(string release)
    {
        const string Name = "forced-store";
        using IDisposable ports = await FixedPorts.ReserveAsync(RecoveryLayout.ForcedStorePorts);
        using ReleasedFiles files = new(release, Name);
        Task<KeyValueStore> OpenAsync(int at) =>
            KeyValueStore.OpenAsync(RecoveryLayout.StoreMember(files.PathOf(Name), Layout.Members[at], isForced: true));
        await using KeyValueStore first = await OpenAsync(0);
        await using KeyValueStore second = await OpenAsync(1);
        await using KeyValueStore third = await OpenAsync(2);

        await ThreeVoteAsync(first.Members, () => second.Status.Fault ?? third.Status.Fault);
        await second.ReadBarrierAsync();
        await third.ReadBarrierAsync();
        await ThreeVoteAsync(second.Members, () => second.Status.Fault);
        await ThreeVoteAsync(third.Members, () => third.Status.Fault);
        await first.DisposeAsync();

        Assert.Equal(files.Seen(Name), await Contents.DescribeWithLeasesAsync(second));
        Assert.Equal(files.Seen(Name), await Contents.DescribeWithLeasesAsync(third));
        await second.PutAsync("later", "without the first");
        Assert.Equal("without the first", (await third.GetAsync("later"))?.ValueText);
    }

    [Theory, Slow]
    [MemberData(nameof(ReleasedFiles.ReleasesWithRecoveries), MemberType = typeof(ReleasedFiles))]
    public async Task A_forced_state_machine_with_Peers_grows_to_three_voters_that_keep_its_data_after_it_stops(string release)
    {
        const string Name = "forced-words";
        using IDisposable ports = await FixedPorts.ReserveAsync(RecoveryLayout.ForcedWordsPorts);
        using ReleasedFiles files = new(release, Name);
        WordCountMachine[] machines = [new(), new(), new()];
        Task<RaftNode> StartAsync(int at) =>
            RaftNode.StartAsync(RecoveryLayout.WordsReplica(files.PathOf(Name), Layout.Members[at], isForced: true), machines[at]);
        await using RaftNode first = await StartAsync(0);
        await using RaftNode second = await StartAsync(1);
        await using RaftNode third = await StartAsync(2);

        await ThreeVoteAsync(first.Members, () => second.Status.StopReason ?? third.Status.StopReason);
        await second.ReadBarrierAsync();
        await third.ReadBarrierAsync();
        await ThreeVoteAsync(second.Members, () => second.Status.StopReason);
        await ThreeVoteAsync(third.Members, () => third.Status.StopReason);
        await first.DisposeAsync();

        await second.ReadBarrierAsync();
        await third.ReadBarrierAsync();
        Assert.All(machines[1..], machine => Assert.Equal(files.Seen(Name), machine.Describe()));
        Assert.Equal(1, await WordCountMachine.CountAsync(second, "later"));
    }

    [Theory, Slow]
    [MemberData(nameof(ReleasedFiles.ReleasesWithRecoveries), MemberType = typeof(ReleasedFiles))]
    public async Task A_forced_server_grows_to_three_voters_that_keep_its_data_after_it_stops(string release)
    {
        const string Name = "forced-server";
        using IDisposable ports = await FixedPorts.ReserveAsync(RecoveryLayout.ForcedServerPorts);
        using ReleasedFiles files = new(release, Name);
        await using ServerProcess first = await RecoveryLayout.StartServerAsync(files.PathOf(Name), Layout.Members[0], clusterSize: 1);
        await using RaftKvClient administrator = first.Connect();
        await using ServerProcess second = await AddAsync(1);
        await using ServerProcess third = await AddAsync(2);

        // The etcd API lists a new member as a voter before it is one, but only a voter can lead. A transfer must be sent to the leader.
        await using RaftKvClient all = new(new RaftKvClientOptions { EndPoints = $"{first.Url},{second.Url},{third.Url}" });
        foreach (Client.Administration.ClusterMember member in await administrator.Administration.ListMembersAsync())
            await Until.True(async () => await Record.ExceptionAsync(() => all.Administration.MoveLeaderAsync(member.Id)) is null, "each has led");
        await first.TerminateAsync();

        await using RaftKvClient writer = second.Connect(), reader = third.Connect();
        Assert.Equal(files.Seen(Name), await Contents.DescribeWithLeasesAsync(writer));
        Assert.Equal(files.Seen(Name), await Contents.DescribeWithLeasesAsync(reader));
        await writer.PutAsync("later", "without the first");
        Assert.Equal("without the first", (await reader.GetAsync("later"))?.ValueText);

        async Task<ServerProcess> AddAsync(int at)
        {
            await administrator.Administration.AddMemberAsync(RecoveryLayout.PeerUrl(Layout.Members[at]));
            return await RecoveryLayout.StartServerAsync(files.PathOf(Name), Layout.Members[at], at + 1, "--initial-cluster-state=existing");
        }
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithMachineBackups), MemberType = typeof(ReleasedFiles))]
    public async Task The_members_that_joined_a_forced_cluster_restart_with_its_data_and_accept_commands(string release)
    {
        const string Name = "grown-words";
        using IDisposable ports = await FixedPorts.ReserveAsync(RecoveryLayout.ForcedWordsPorts);
        using ReleasedFiles files = new(release, Name);
        WordCountMachine[] machines = [new(), new(), new()];
        RaftNode[] nodes = await Task.WhenAll(Layout.Members.Zip(
            machines, (replica, machine) => RaftNode.StartAsync(RecoveryLayout.WordsReplica(files.PathOf(Name), replica, isForced: true), machine)));
        try
        {
            foreach (RaftNode node in nodes)
                await node.ReadBarrierAsync();

            Assert.All(machines, machine => Assert.Equal(files.Seen(Name), machine.Describe()));
            Assert.Equal(1, await WordCountMachine.CountAsync(nodes[2], "later"));
        }
        finally
        {
            await Task.WhenAll(nodes.Select(node => node.DisposeAsync().AsTask()));
        }
    }

    // The old cluster had three voters too, so a joiner's list counts only once it has caught up.
    private static Task ThreeVoteAsync(ClusterMembers members, Func<Exception?> fault) => Until.True(
        () =>
        {
            Assert.Null(fault());
            return members.List().Count(member => member.Kind == MemberKind.Voter) == 3;
        },
        "three members vote");
}
