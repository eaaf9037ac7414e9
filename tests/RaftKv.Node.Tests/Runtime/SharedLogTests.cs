using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="NodeHost"/>: the old entries of one group do not make the shared log keep those of the others.</summary>
public sealed class SharedLogTests : IDisposable
{
    private const int SegmentBytes = 64 * 1024;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));
    private readonly SplittableRandom _random = new(2);
    private readonly LineLogger _logger = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Theory]
    [InlineData("checkpointed", 1, 3)]
    [InlineData("never checkpointed", 1, 3)]
    [InlineData("stopped", 1, 3)]
    [InlineData("never checkpointed", 20, 11)]
    [InlineData("stopped", 20, 11)]
    public async Task The_log_stays_bounded_beside_a_quiet_group_which_keeps_its_commands(string kind, int commands, int segmentsMax)
    {
        ListMachine machine = null!;
        Task<RaftNode> StartQuietAsync(NodeHost host) => host.StartGroupAsync(
            new GroupId(1), [], files => machine = kind == "checkpointed" ? new ListMachine(files, 1) : new ListMachine(), Token);
        byte[][] written = [.. Enumerable.Range(0, commands).Select(i => Bytes(i == 0 ? 10 : 4000))];
        await using (NodeHost host = await OpenAsync())
        {
            RaftNode quiet = await StartQuietAsync(host);
            foreach (byte[] command in written)
                await quiet.ProposeAsync(command, Token);
            if (kind == "stopped")
                await quiet.DisposeAsync();
            await WriteElsewhereAsync(host, segmentsMax);
        }

        await using NodeHost restarted = await OpenAsync();
        await (await StartQuietAsync(restarted)).ReadBarrierAsync(Token);
        Assert.Equal(written, machine.Commands);
    }

    [Fact]
    public async Task A_quiet_group_with_many_entries_writes_a_checkpoint_before_it_is_due()
    {
        await using NodeHost host = await OpenAsync();
        RaftNode quiet = await host.StartGroupAsync(new GroupId(1), [], files => new TravellingList(files, int.MaxValue), Token);
        for (int i = 0; i < 20; i++)
            await quiet.ProposeAsync(Bytes(4000), Token);
        await WriteElsewhereAsync(host, segmentsMax: 4);
        await Until.True(() => quiet.Status.Raft.Base.Index.Value >= 20, "the quiet group has released its entries");
    }

    [Fact]
    public async Task An_erasure_finishes_beside_a_quiet_group_and_leaves_no_copy()
    {
        await using NodeHost host = await OpenAsync();
        ErasingMachine machine = new();
        RaftNode erasing = await host.StartGroupAsync(new GroupId(1), [], machine, Token);
        RaftNode quiet = await host.StartGroupAsync(new GroupId(2), [], new ListMachine(), Token);
        (byte[] secret, byte[] kept) = (Bytes(32), Bytes(5000));
        await erasing.ProposeAsync(secret, Token);
        await quiet.ProposeAsync(kept, Token);

        await machine.Log!.BeginErasureAsync(1);
        await Until.True(() => FilesWith(kept).Length == 2, "the quiet group's entries are copied");
        await machine.Log.ReleaseEntriesAsync((await erasing.ProposeAsync(Bytes(1), Token)).Position.Index);
        await Until.True(async () => await machine.Log.TryFinishErasureAsync(1) is not null, "the erasure has finished");
        await host.DisposeAsync();
        Assert.Empty(FilesWith(secret));
    }

    [Fact]
    public async Task A_host_warns_of_a_group_whose_entries_cannot_be_copied_and_frees_the_log_when_the_group_is_forgotten()
    {
        await using NodeHost host = await OpenAsync();
        byte[] command = Bytes(32);
        await using (RaftNode quiet = await host.StartGroupAsync(new GroupId(1), [], new ListMachine(), Token))
            await quiet.ProposeAsync(command, Token);
        string file = Assert.Single(FilesWith(command));
        _disk.Corrupt(file, _disk.ReadFile(file).AsSpan().IndexOf(command));

        Task writing = WriteElsewhereAsync(host, segmentsMax: 3);
        await Until.True(() => _logger.LinesOf(169).Any(line => line.Contains("of group 1 is damaged", StringComparison.Ordinal)), "the host warns");
        await host.ForgetGroupAsync(new GroupId(1), Token);
        await writing;
    }

    public void Dispose() => _logger.Dispose();

    private string[] FilesWith(byte[] bytes) => [.. _disk.Files().Where(file => _disk.ReadFile(file).AsSpan().IndexOf(bytes) >= 0)];

    private async Task WriteElsewhereAsync(NodeHost host, int segmentsMax)
    {
        RaftNode busy = await host.StartGroupAsync(new GroupId(2), [], new ContractMachine(isParallel: false), Token);
        for (int i = 0; i < 60; i++)
            await busy.ProposeAsync(Bytes(30_000), Token);
        await Until.True(
            async () =>
            {
                // Segments are freed by the write that follows their release.
                await busy.ProposeAsync(Bytes(1), Token);
                return _disk.TotalBytesUnderPathPrefix("wal/") <= segmentsMax * SegmentBytes;
            },
            "the log has shrunk");
    }

    private Task<NodeHost> OpenAsync() => NodeHost.OpenAsync(
        new RaftNodeOptions
        {
            Storage = _disk.Root,
            LoggerFactory = _logger,
            LogSegmentBytes = SegmentBytes,
            ReleaseEntriesMin = 8,
            TickInterval = TimeSpan.FromMilliseconds(10),
            RequestTimeout = Until.WaitLimit,
        },
        Token);

    private byte[] Bytes(int count)
    {
        byte[] bytes = new byte[count];
        _random.NextBytes(bytes);
        return bytes;
    }

    private sealed class ErasingMachine : IStoreStateMachine, IStoreIntegrity, IStoreSnapshots, IStoreRestoreGate, IStoreErasure
    {
        public IStoreIntegrity Integrity => this;

        public IStoreSnapshots Snapshots => this;

        public IStoreRestoreGate RestoreGate => this;

        public IStoreErasure Erasure => this;

        public ILogEraser? Log { get; private set; }

        public StorageCorruptException? DetectedCorruption => null;

        public bool IsWaitingForSnapshotSpace => false;

        public string? PartialRestoreReason => null;

        public ReadOnlyMemory<byte> NextSliceStart => default;

        public LogPosition Applied { get; private set; }

        public LogPosition Durable { get; private set; }

        public bool CheckpointDue => false;

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results) => Applied = commands[^1].Position;

        public void Checkpoint() => Durable = Applied;

        public bool AdmitsForwardedCommand(ReadOnlyMemory<byte> command) => true;

        public void PauseMaintenanceOnDamage()
        {
        }

        public void AttachLogEraser(ILogEraser logEraser) => Log = logEraser;

        public void DiscardState() => throw new InvalidOperationException("This group has no witness.");

        public IMachineSnapshot OpenSnapshot(int activeFormat) => throw new NotSupportedException("A sole member sends no snapshots.");

        public byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int format) => null;
    }
}
