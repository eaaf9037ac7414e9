using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="ClusterRecovery"/>: the log cannot reproduce a state that was placed at position zero.</summary>
public sealed class InitialStateTests
{
    private const string Marker = "initial-state-0";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_joiner_gets_the_initial_state_from_any_leader(bool isFromEarlierRelease)
    {
        await using TestCluster cluster = new(1) { Travels = true };
        await StartAndWriteAsync(cluster, members: 1);
        if (isFromEarlierRelease)
            await RestartWithoutMarkerAsync(cluster);

        await cluster.StartJoiningAsync(2, through: 1);
        Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, 2, last: 3));
        await cluster.StartJoiningAsync(3, through: 1);
        await Until.True(() => cluster.Nodes.All(static node => node.Status.Raft.Configuration.Voters.Length == 3), "three members vote");
        await cluster.StopAsync(1);
        await cluster[2].Members.RemoveAsync(new NodeId(1), Token);
        await cluster[2].Members.AddAsync(new NodeId(4), await cluster.StartJoiningAsync(4), Token);

        Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, 4, last: 3));
    }

    [Fact]
    public async Task A_joiner_is_refused_until_the_first_command()
    {
        await using TestCluster cluster = new(1) { Travels = true };
        await ExistingList.StartAsync(cluster, 1, Place);
        EndPoint address = await cluster.StartJoiningAsync(2);

        await AssertRefusedAsync(cluster, address, "Propose a command");
        await cluster[1].ProposeAsync(new byte[] { 3 }, Token);
        await cluster[1].Members.AddAsync(new NodeId(2), address, Token);

        Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, 2, last: 3));
    }

    [Fact]
    public async Task Without_snapshots_a_joiner_is_refused_and_can_join_with_a_copy_as_advised()
    {
        await using TestCluster cluster = new(1);
        await StartAndWriteAsync(cluster, members: 1);
        await AssertRefusedAsync(cluster, await cluster.StartJoiningAsync(2), Marker);
        await cluster.StopAsync(2);

        File.Copy(StateFile(cluster, 1), StateFile(cluster, 2));
        await RestartWithoutMarkerAsync(cluster);
        await cluster.StartJoiningAsync(2, through: 1);

        Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, 2, last: 3));
    }

    [Fact]
    public async Task A_database_in_a_subfolder_is_an_initial_state_which_a_witness_does_not_need()
    {
        await using TestCluster cluster = new(1);
        await ExistingList.StartAsync(cluster, 1, directory =>
        {
            using IStorageDirectory subfolder = directory.OpenDirectory("database");
            return Place(subfolder);
        });
        EndPoint address = await cluster.StartJoiningAsync(2);

        await AssertRefusedAsync(cluster, address, nameof(ISnapshotMachine));
        await cluster[1].Members.ChangeAsync(MembershipChange.AddWitness(new NodeId(2), address), Token);

        await Until.True(() => cluster[2].Status.Raft.Configuration.IsWitness(new NodeId(2)), "the witness has the log");
    }

    [Fact]
    public async Task A_cluster_that_was_prepared_without_files_sends_its_log()
    {
        await using TestCluster cluster = new(1);
        await ExistingList.StartAsync(cluster, 1, static _ => LogPosition.Zero);
        await cluster[1].ProposeAsync(new byte[] { 3 }, Token);

        await cluster.StartJoiningAsync(2, through: 1);

        Assert.Equal([3], await ExistingList.ReadThroughAsync(cluster, 2, last: 3));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_that_loses_the_initial_state_gets_it_back(bool losesDirectory)
    {
        await using TestCluster cluster = new(3) { Travels = true };
        await StartAndWriteAsync(cluster, members: 3);
        await cluster.StopAsync(3);

        if (losesDirectory)
            Directory.Delete(cluster.DirectoryOf(3), recursive: true);
        else
            await File.WriteAllBytesAsync(StateFile(cluster, 3), [0], Token);
        await cluster.StartAsync(3);

        Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, 3, last: 3));
    }

    [Fact]
    public async Task Without_snapshots_a_member_that_lost_its_directory_gets_no_log_and_the_leader_says_why()
    {
        await using TestCluster cluster = new(3);
        await StartAndWriteAsync(cluster, members: 3);
        await cluster.StopAsync(3);

        Directory.Delete(cluster.DirectoryOf(3), recursive: true);
        await cluster.StartAsync(3);
        await Until.True(() => cluster.Log.LinesOf(171).Length > 0 || cluster.Machine(3).Count > 0, "the leader has decided");

        Assert.Empty(cluster.Machine(3).Commands);
        Assert.Contains(nameof(ISnapshotMachine), cluster.Log.LinesOf(171)[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_sole_member_does_not_start_without_its_initial_state(bool isDeleted)
    {
        await using TestCluster cluster = new(1) { Travels = true };
        await StartAndWriteAsync(cluster, members: 1);
        await cluster.StopAsync(1);

        await File.WriteAllBytesAsync(StateFile(cluster, 1), [0], Token);
        if (isDeleted)
            File.Delete(StateFile(cluster, 1));

        Assert.Equal(RaftKvError.Storage, (await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartAsync(1))).Error);
    }

    [Fact]
    public async Task With_Peers_an_empty_replica_gets_the_state_of_the_prepared_one()
    {
        using TemporaryFolder folder = new();
        using ReservedPort first = new(), second = new();
        RaftNodeOptions Options(ReservedPort port) => new()
        {
            DataDirectory = Path.Combine(folder.Path, $"{port.Address.Port}"),
            Peers = $"{first.Address},{second.Address}",
            ListenSocket = port.Bind(),
            TickInterval = TimeSpan.FromMilliseconds(10),
            RequestTimeout = Until.WaitLimit,
        };
        RaftNodeOptions prepared = Options(first);
        ClusterRecovery.Found(prepared, Place);
        TravellingList? joined = null;

        await using RaftNode leader = await RaftNode.StartAsync(prepared, directory => new TravellingList(directory, 100), Token);
        await using RaftNode joiner = await RaftNode.StartAsync(Options(second), directory => joined = new TravellingList(directory, 100), Token);
        await leader.ProposeAsync(new byte[] { 3 }, Token);
        await Until.True(() => joined!.Count > 0, "the joiner has commands");

        Assert.Equal(3, joined!.Count);
    }

    [Fact]
    public async Task Each_group_has_its_own_marker_which_a_repeated_call_and_forgetting_remove()
    {
        using TemporaryFolder folder = new();
        RaftNodeOptions options = new() { NodeId = new NodeId(1), DataDirectory = folder.Path };
        IEnumerable<string?> Markers() => Directory.GetFiles(folder.Path, "initial-state-*").Select(Path.GetFileName);
        Assert.Throws<InvalidOperationException>(() => ClusterRecovery.Found(
            options, [new(new GroupId(5), [], Place), new(new GroupId(6), [], static _ => throw new InvalidOperationException())]));

        ClusterRecovery.Found(options, [new(new GroupId(7), [], Place), new(new GroupId(8), [], static _ => LogPosition.Zero)]);
        Assert.Equal("initial-state-7", Assert.Single(Markers()));

        await using NodeHost host = await NodeHost.OpenAsync(options, Token);
        await host.ForgetGroupAsync(new GroupId(7), Token);
        Assert.Empty(Markers());
    }

    private static LogPosition Place(IStorageDirectory directory) => ExistingList.Place(directory, LogPosition.Zero);

    private static string StateFile(TestCluster cluster, long member) => Path.Combine(cluster.DirectoryOf(member), "store", "list");

    private static async Task StartAndWriteAsync(TestCluster cluster, int members)
    {
        for (long member = 1; member <= members; member++)
            await ExistingList.StartAsync(cluster, member, Place);
        await Task.WhenAll(cluster.Nodes.Select(Until.Bootstrapped));
        await cluster[1].ProposeAsync(new byte[] { 3 }, Token);
        for (long member = 1; member <= members; member++)
            Assert.Equal([1, 2, 3], await ExistingList.ReadThroughAsync(cluster, member, last: 3));
    }

    private static async Task RestartWithoutMarkerAsync(TestCluster cluster)
    {
        await cluster.StopAsync(1);
        File.Delete(Path.Combine(cluster.DirectoryOf(1), Marker));
        await cluster.StartAsync(1);
        await cluster[1].ReadBarrierAsync(Token);
    }

    private static async Task AssertRefusedAsync(TestCluster cluster, EndPoint address, string advice)
    {
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => cluster[1].Members.AddAsync(new NodeId(2), address, Token));
        Assert.Equal(RaftKvError.MembershipRefused, refusal.Error);
        Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
    }
}
