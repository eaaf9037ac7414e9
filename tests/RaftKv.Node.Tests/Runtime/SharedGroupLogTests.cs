using RaftKv.Node.Persistence;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Each group of a <see cref="NodeHost"/> has its own log. Releases up to 0.9 could give two forgotten groups the same one.</summary>
public sealed class SharedGroupLogTests
{
    private const long SharedNumber = WalGroupIdMapper.FirstReservedId;
    private static readonly NodeId Three = new(3);
    private static readonly GroupId[] SharingGroups = [new(1), new(2)];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Groups_that_are_forgotten_concurrently_get_their_own_data_back()
    {
        long[] groups = [.. Enumerable.Range(1, 12).Select(static group => (long)group)];
        await using HostCluster cluster = new(3);
        await cluster.StartHostsAsync();
        foreach (long group in groups)
            await cluster.StartGroupAsync(group);
        await Task.WhenAll(groups.Select(async group =>
        {
            RaftNode leaving = cluster.Node(3, group);
            await leaving.ProposeAsync(BitConverter.GetBytes(group), Token);
            await cluster.Node(1, group).Members.ChangeAsync(MembershipChange.Remove(Three).Force(), Token);
            await leaving.DisposeAsync();
        }));

        await Task.WhenAll(groups.Select(group => cluster[3].ForgetGroupAsync(new GroupId(group), Token)));

        List<GroupId> addedBack = [];
        foreach (long group in groups)
        {
            await cluster.StartMemberAsync(3, group);
            await cluster.Node(1, group).Members.AddAsync(Three, cluster.AddressOf(3), Token);
            await Until.True(() => cluster.Machine(3, group).Count > 0, "host 3 has a command");
            addedBack.Add(new GroupId(group));
            Assert.Equal([BitConverter.GetBytes(group)], cluster.Machine(3, group).Commands);
            Assert.Equal(addedBack, cluster[3].StoredGroups);
        }
    }

    [Fact]
    public void A_number_is_not_reused_after_damage_has_taken_the_state_under_it()
    {
        using WriteAheadLog log = WriteAheadLog.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new WalOptions { SegmentBytes = 64 * 1024 });
        WalBatch batch = new();
        batch.SetState(1, Redirect(SharedNumber));
        batch.SetState(2, new PersistedGroupState(default, LogPosition.Zero, new Configuration([Three])).Encode());
        log.Append(batch);

        WalGroupIdMapper.ForgetGroup(log, new GroupId(2), incarnationEpoch: 7);

        Assert.NotEqual(SharedNumber, NumberOf(log, 2));
    }

    [Fact]
    public async Task Groups_that_share_a_log_are_set_aside_and_rejoin_with_their_own_data()
    {
        await using HostCluster cluster = new(3);
        await cluster.StartHostsAsync();
        foreach (GroupId group in SharingGroups)
        {
            await cluster.StartGroupAsync(group.Value);
            await Until.Bootstrapped(cluster.Node(3, group.Value));
        }
        await cluster.Node(3, 1).DisposeAsync();
        await cluster[3].ForgetGroupAsync(new GroupId(1), Token);
        await cluster.StartMemberAsync(3, 1);
        foreach (GroupId group in SharingGroups)
        {
            await Task.WhenAll(Enumerable.Range(0, 110).Select(_ => cluster.Node(1, group.Value).ProposeAsync(new[] { (byte)group.Value }, Token)
                .AsTask()));
            await Until.True(() => cluster.Machine(3, group.Value).Durable.Index > LogIndex.Zero, "host 3 has a checkpoint");
        }
        await cluster.StopHostAsync(3);
        WithLog(Path.Combine(cluster.DirectoryOf(3), "wal"), static log => Append(log, 2, Redirect(NumberOf(log, 1))));

        await cluster.StartHostAsync(3);

        Assert.Equal(SharingGroups, cluster[3].StoredGroups);
        foreach (long group in SharingGroups.Select(static group => group.Value))
        {
            await cluster.StartMemberAsync(3, group);
            await Until.True(() => cluster.Node(3, group).Status.IsReady, "host 3 votes again");
            await cluster.Node(3, group).ReadBarrierAsync(Token);
            Assert.Equal(cluster.Machine(1, group).Commands, cluster.Machine(3, group).Commands);
            Assert.True(File.Exists(Path.Combine(cluster.DirectoryOf(3), "groups", $"{group}", "list.damaged")));
        }
        WithLog(Path.Combine(cluster.DirectoryOf(3), "shared-log-0"), static copy => Assert.True(copy.LastIndex(1) > 110));
    }

    [Fact]
    public async Task Groups_that_share_an_empty_tombstone_stay_forgotten_and_get_their_own()
    {
        SimulatedDisk disk = await CreateSharingDiskAsync(new PersistedGroupState(default, LogPosition.Zero, Configuration.Empty));

        await using (NodeHost host = await NodeHost.OpenAsync(OptionsFor(disk), Token))
            Assert.Empty(host.StoredGroups);

        AssertSeparate(disk);
        Assert.DoesNotContain("shared-log-0", disk.Root.ListDirectories());
    }

    [Fact]
    public async Task A_state_machine_with_its_own_storage_does_not_serve_the_state_of_a_shared_log()
    {
        SimulatedDisk disk = await CreateSharingDiskAsync(SoleMemberState());
        SimulatedDisk otherDisk = new(new SplittableRandom(2));
        IStorageDirectory ownStorage = new SimulatedDisk(new SplittableRandom(3)).Root;
        await using (RaftNode other = await RaftNode.StartAsync(OptionsFor(otherDisk), new ListMachine(ownStorage, 1), Token))
            await other.ProposeAsync(new byte[1], Token);
        await using NodeHost host = await NodeHost.OpenAsync(OptionsFor(disk), Token);

        RaftNode node = await host.StartGroupAsync(SharingGroups[1], [], new TravellingList(ownStorage, 1), Token);

        Assert.Equal(RaftKvError.Repairing, (await Assert.ThrowsAsync<RaftKvException>(() => node.ReadBarrierAsync(Token).AsTask())).Error);
    }

    [Fact]
    public async Task The_separation_of_a_shared_log_survives_a_power_failure_at_any_operation()
    {
        for (int operations = 1; ; operations++)
        {
            SimulatedDisk disk = await CreateSharingDiskAsync(SoleMemberState());
            disk.WriteFile("groups/2/list", [42]);
            long crashAt = disk.Operations + operations;
            disk.Faults = operation => operation.Number == crashAt ? DiskFault.Crash : DiskFault.None;
            Exception? failure = await Record.ExceptionAsync(async () => await (await NodeHost.OpenAsync(OptionsFor(disk), Token)).DisposeAsync());
            disk.Faults = null;
            disk.Crash();

            await using (NodeHost host = await NodeHost.OpenAsync(OptionsFor(disk), Token))
                Assert.Equal(SharingGroups, host.StoredGroups);

            AssertSeparate(disk);
            Assert.Equal([42], disk.ReadFile("groups/2/list.damaged"));
            using (WriteAheadLog copy = WriteAheadLog.Open(disk.Root.OpenDirectory("shared-log-0"), new WalOptions()))
                Assert.Equal(1, copy.LastIndex(1));
            if (failure is null)
                return;
            Assert.True(operations < 500, failure.Message);
        }
    }

    [Fact]
    public async Task A_forced_new_cluster_leaves_out_the_groups_that_share_a_log()
    {
        SimulatedDisk disk = await CreateSharingDiskAsync(SoleMemberState());
        using (WriteAheadLog log = OpenLog(disk))
            Append(log, 3, SoleMemberState().Encode());

        ForcedCluster forced = ClusterRecovery.ForceNewCluster(disk.Root, "forced");

        Assert.Equal(SharingGroups, forced.GroupsLeft);
    }

    private static PersistedGroupState SoleMemberState() =>
        new(new HardState(new Term(1), new NodeId(1), new LogIndex(1)), LogPosition.Zero, new Configuration([new NodeId(1)]));

    private static RaftNodeOptions OptionsFor(SimulatedDisk disk) =>
        new() { Storage = disk.Root, LogSegmentBytes = RaftNodeOptions.LogSegmentBytesMin };

    private static async Task<SimulatedDisk> CreateSharingDiskAsync(PersistedGroupState sharedState)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await (await NodeHost.OpenAsync(OptionsFor(disk), Token)).DisposeAsync();
        using WriteAheadLog log = OpenLog(disk);
        WalBatch batch = new();
        batch.SetState(SharedNumber, sharedState.Encode());
        if (sharedState.HardState.Commit > LogIndex.Zero)
            batch.AddEntry(SharedNumber, 1, 1, (byte)EntryKind.Noop, []);
        foreach (GroupId group in SharingGroups)
            batch.SetState(group.Value, Redirect(SharedNumber));
        log.Append(batch);
        return disk;
    }

    private static void AssertSeparate(SimulatedDisk disk)
    {
        using WriteAheadLog log = OpenLog(disk);
        EntryStore[] stores = [.. SharingGroups.Select(group => new EntryStore(log, group, Configuration.Empty))];
        Assert.NotEqual(NumberOf(log, 1), NumberOf(log, 2));
        Assert.All(stores, static store => Assert.Equal(LogIndex.Zero, store.LastIndex));
        Assert.Equal(3, stores.Select(static store => store.Incarnation(host: 1)).Append(1).Distinct().Count());
    }

    private static WriteAheadLog OpenLog(SimulatedDisk disk) =>
        WriteAheadLog.Open(disk.Root.OpenDirectory("wal"), new WalOptions { SegmentBytes = RaftNodeOptions.LogSegmentBytesMin });

    private static void WithLog(string path, Action<WriteAheadLog> action)
    {
        using IStorageDirectory folder = OsDirectory.Open(path);
        using WriteAheadLog log = WriteAheadLog.Open(folder, new WalOptions { PreparesAhead = false });
        action(log);
    }

    private static void Append(WriteAheadLog log, long number, byte[] state)
    {
        WalBatch batch = new();
        batch.SetState(number, state);
        log.Append(batch);
    }

    private static byte[] Redirect(long number) =>
        new PersistedGroupState(default, LogPosition.Zero, Configuration.Empty) { MovedToWalGroupId = number }.Encode();

    private static long NumberOf(WriteAheadLog log, long group) => PersistedGroupState.Decode(log.State(group).Span)!.MovedToWalGroupId;
}
