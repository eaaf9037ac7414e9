using System.IO.Pipelines;
using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="RaftNode.BackupAsync"/>, <see cref="ClusterRecovery.Restore"/> and docs/format.md.</summary>
public sealed class MachineBackupTests
{
    // A list with the command AB at term 3 and index 7, in state machine format 2.
    private static readonly byte[] Golden = Convert.FromHexString(
        "524B564D4241434B010000000200000003000000000000000700000000000000DAB9BAE1"
        + "030000000000000007000000000000000100000001000000AB"
        + "699FF45543B3042C1635D3512A31043BD0E9B0A3C6832C30CD4FCAA18ECBEC78");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cluster_from_a_followers_backup_grows_to_three_voters_and_keeps_the_state_without_the_first()
    {
        using MemoryStream backup = new();
        byte[][] commands = [[1], [.. Enumerable.Range(0, 600_000).Select(i => (byte)(i % 251))], [3]];
        await using (TestCluster old = new(2) { Travels = true })
        {
            await old.StartAllAsync();
            RaftNode leader = await old.UntilLeaderAsync();
            CommandResult last = default;
            foreach (byte[] command in commands)
                last = await leader.ProposeAsync(command, Token);
            Assert.Equal(last.Position, await old[3 - leader.NodeId.Value].BackupAsync(backup, Token));
        }

        await using TestCluster cluster = new(1) { Travels = true };
        Dictionary<NodeId, EndPoint> members = new() { [new NodeId(1)] = cluster.AddressOf(1) };
        Restore(new() { NodeId = new NodeId(1), ClusterId = "orders", DataDirectory = cluster.DirectoryOf(1), Members = members }, backup.ToArray());
        await cluster.StartAsync(1);
        await cluster.StartJoiningAsync(2, through: 1);
        await cluster.StartJoiningAsync(3, through: 1);
        await Until.True(
            () => cluster.Nodes.All(node => node.Status is { IsReady: true, Raft.Configuration: { IsJoint: false, Voters.Length: 3 } }), "all vote");
        await cluster.StopAsync(1);
        await (await cluster.UntilLeaderAsync()).ProposeAsync(new byte[] { 4 }, Token);

        foreach (RaftNode node in cluster.Nodes)
        {
            await node.ReadBarrierAsync(Token);
            Assert.Equal(commands.Append([4]).Select(Hex), cluster.Machine(node.NodeId.Value).Commands.Select(Hex));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_from_before_the_first_command_grows_unless_it_holds_placed_state(bool hasPlacedState)
    {
        RaftNodeOptions source = NewMember(formatMax: 1);
        if (hasPlacedState)
            ClusterRecovery.Found(source, static directory => ExistingList.Place(directory, LogPosition.Zero));
        byte[] backup;
        await using (RaftNode node = await RaftNode.StartAsync(source, OpenList, Token))
            backup = await BackupAsync(node);
        await using TestCluster cluster = new(1) { Travels = true };
        Dictionary<NodeId, EndPoint> members = new() { [new NodeId(1)] = cluster.AddressOf(1) };

        Restore(new() { NodeId = new NodeId(1), ClusterId = "orders", DataDirectory = cluster.DirectoryOf(1), Members = members }, backup);
        await cluster.StartAsync(1);
        Task adding = cluster[1].Members.AddAsync(new NodeId(2), await cluster.StartJoiningAsync(2), Token);

        Assert.True(File.Exists(Path.Combine(cluster.DirectoryOf(1), "origin-0-state_0_0")));
        if (hasPlacedState)
        {
            Assert.Equal(RaftKvError.MembershipRefused, (await Assert.ThrowsAsync<RaftKvException>(() => adding)).Error);
            return;
        }
        await adding;
        await Until.True(() => cluster[2].Status.IsReady, "the new member votes");
        Assert.Equal(0, cluster.Machine(1).Count + cluster.Machine(2).Count);
    }

    [Long]
    [Fact]
    public async Task Replicas_with_Peers_join_an_in_memory_state_that_was_restored_from_before_its_first_command()
    {
        byte[] backup;
        await using (RaftNode source = await RaftNode.StartAsync(NewMember(formatMax: 1), new Counter(), Token))
            backup = await BackupAsync(source);
        using TemporaryFolder folder = new();
        using ReservedPort first = new(), second = new(), third = new();
        RaftNodeOptions Options(ReservedPort port) => new()
        {
            DataDirectory = Path.Combine(folder.Path, $"{port.Address.Port}"),
            Peers = $"{first.Address},{second.Address},{third.Address}",
            Listen = port.Address,
            StopTimeout = TimeSpan.FromMilliseconds(200),
        };

        ClusterRecovery.Restore(Options(first), new MemoryStream(backup), static _ => new Counter());
        await using RaftNode restored = await RaftNode.StartAsync(Options(first), new Counter(), Token);
        await using RaftNode two = await RaftNode.StartAsync(Options(second), new Counter(), Token);
        await using RaftNode three = await RaftNode.StartAsync(Options(third), new Counter(), Token);

        await Until.True(() => restored.Status.Raft.Configuration.Voters.Length == 3 && two.Status.IsReady && three.Status.IsReady, "all vote");
    }

    [Fact]
    public async Task The_documented_bytes_are_restored_with_their_format_and_written_again()
    {
        RaftNodeOptions options = NewMember();
        Restore(options, Golden);

        await using RaftNode node = await RaftNode.StartAsync(options, OpenList, Token);

        Assert.Equal(Golden, await BackupAsync(node));
        Assert.Equal(2, node.Status.ActiveFormat.Machine);
    }

    [Fact]
    public async Task Each_group_of_a_host_gets_the_commands_that_no_checkpoint_had_when_its_backup_began()
    {
        List<byte[]> backups = [];
        await using (RaftNode node = await RaftNode.StartAsync(NewMember(), new Counter(), Token))
        {
            for (int i = 0; i < 3; i++)
            {
                backups.Add(await BackupAsync(node));
                await node.CommitAsync(new byte[] { 1 }, Token);
            }
        }

        RaftNodeOptions options = NewMember();
        Counter[] receivers = [new(), new(), new()];
        ClusterRecovery.Found(
            options, [.. backups.Select((bytes, i) => FoundedGroup.FromBackup(new GroupId(i), [], new MemoryStream(bytes), _ => receivers[i]))]);

        Assert.All(receivers, receiver => Assert.True(receiver.IsDisposed));
        await using NodeHost host = await NodeHost.OpenAsync(options, Token);
        for (int i = 0; i < 3; i++)
        {
            RaftNode group = await host.StartGroupAsync(new GroupId(i), [], new Counter(), Token);
            Assert.Equal(i + 1, (await group.ProposeAsync(new byte[] { 1 }, Token)).Payload.Span[0]);
        }
    }

    [Fact]
    public void A_damaged_truncated_extended_or_foreign_file_is_refused_and_nothing_is_created()
    {
        for (int i = 0; i < Golden.Length; i++)
        {
            byte[] damaged = [.. Golden];
            damaged[i] ^= 0x10;
            string expected = i < 8 ? "not at the start of a backup" : "damaged or incomplete";
            AssertRefused(damaged, RaftKvError.Storage, expected);
            AssertRefused(Golden[..i], RaftKvError.Storage, expected);
        }
        AssertRefused([.. Golden, 0], RaftKvError.Storage, "damaged or incomplete");
        AssertRefused([.. "SQLite format 3"u8, .. new byte[100]], RaftKvError.Storage, "not at the start of a backup");
    }

    [Fact]
    public void A_later_version_or_format_is_refused_and_nothing_is_created()
    {
        byte[] later = Convert.FromHexString("524B564D4241434B020000000200000003000000000000000700000000000000B988862A");

        AssertRefused(later, RaftKvError.FormatNotSpoken, "file version 2");
        AssertRefused(Golden, RaftKvError.FormatNotSpoken, "state machine format 2", formatMax: 1);
    }

    [Fact]
    public async Task After_another_kind_of_machine_has_rejected_a_backup_no_member_starts_until_the_restore_is_repeated()
    {
        RaftNodeOptions options = NewMember();

        RaftKvException error = Assert.Throws<RaftKvException>(() => ClusterRecovery.Restore(options, new MemoryStream(Golden), _ => new Counter()));

        Assert.StartsWith("Counter did not install the backup", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(options, OpenList, Token));
        Restore(options, Golden);
        Assert.Equal(RaftKvError.WrongDirectory, Assert.Throws<RaftKvException>(() => Restore(options, Golden)).Error);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_stalled_backup_delays_neither_commands_nor_the_stop_and_then_fails(bool isCancelled)
    {
        await using RaftNode node = await RaftNode.StartAsync(NewMember(), OpenList, Token);
        Pipe pipe = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        using CancellationTokenSource cancellation = new();
        Task backup = node.BackupAsync(pipe.Writer.AsStream(), cancellation.Token);
        await pipe.Reader.ReadAsync(Token);

        await node.ProposeAsync(new byte[] { 1 }, Token);
        await (isCancelled ? cancellation.CancelAsync() : node.DisposeAsync().AsTask());
        await pipe.Reader.CompleteAsync();

        if (isCancelled)
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => backup);
        else
            Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => backup)).Error);
    }

    [Fact]
    public async Task A_machine_without_snapshots_or_with_a_short_snapshot_gets_no_backup()
    {
        await using RaftNode plain = await RaftNode.StartAsync(NewMember(), new ListMachine(), Token);
        await using RaftNode cut = await RaftNode.StartAsync(NewMember(), files => new TravellingList(files, 100) { GivesDamaged = true }, Token);
        using MemoryStream partial = new();

        await Assert.ThrowsAsync<NotSupportedException>(() => BackupAsync(plain));
        Assert.Equal(RaftKvError.Storage, (await Assert.ThrowsAsync<RaftKvException>(() => cut.BackupAsync(partial, Token))).Error);
        AssertRefused(partial.ToArray(), RaftKvError.Storage, "damaged or incomplete");
    }

    private static RaftNodeOptions NewMember(int formatMax = 2) => new()
    {
        Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
        LogSegmentBytes = 64 * 1024,
        RequestTimeout = Until.WaitLimit,
        FormatMax = formatMax,
        ActivatesFormats = false,
    };

    private static string Hex(byte[] command) => Convert.ToHexString(command);

    private static TravellingList OpenList(IStorageDirectory directory) => new(directory, 100);

    private static void Restore(RaftNodeOptions options, byte[] backup) => ClusterRecovery.Restore(options, new MemoryStream(backup), OpenList);

    private static async Task<byte[]> BackupAsync(RaftNode node)
    {
        using MemoryStream backup = new();
        await node.BackupAsync(backup, Token);
        return backup.ToArray();
    }

    private static void AssertRefused(byte[] backup, RaftKvError expected, string text, int formatMax = 2)
    {
        RaftNodeOptions options = NewMember(formatMax);
        RaftKvException error = Assert.Throws<RaftKvException>(() => Restore(options, backup));
        Assert.Equal(expected, error.Error);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
        Assert.Empty(options.Storage!.List());
    }

    private sealed class Counter : InMemoryStateMachine, IAsyncDisposable
    {
        private byte _count;

        public bool IsDisposed { get; private set; }

        public ValueTask DisposeAsync()
        {
            IsDisposed = true;
            return ValueTask.CompletedTask;
        }

        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command) => new[] { ++_count };

        protected override void Save(Stream destination) => destination.WriteByte(_count);

        protected override void Load(Stream source) => _count = (byte)source.ReadByte();
    }
}
