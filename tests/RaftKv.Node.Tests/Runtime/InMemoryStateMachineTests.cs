using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="InMemoryStateMachine"/>.</summary>
public sealed class InMemoryStateMachineTests : ICommandResults
{
    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_group_releases_its_log_and_a_new_instance_restarts_from_the_checkpoint()
    {
        RaftNodeOptions options = new()
        {
            Storage = _disk.Root, LogSegmentBytes = 64 * 1024, ReleaseEntriesMin = 1, RequestTimeout = Until.WaitLimit,
        };
        Register first = new() { CheckpointBytes = 1 };
        await using (RaftNode node = await RaftNode.StartAsync(options, first, Token))
        {
            CommandResult result = await node.ProposeAsync(new byte[] { 7 }, Token);
            Assert.Equal([7], result.Payload.ToArray());
            await Until.True(() => node.Status.Raft.Base == result.Position, "the command is released");
        }

        await using NodeHost host = await NodeHost.OpenAsync(options, Token);
        await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartGroupAsync(default, [], first, Token));
        Register second = new();
        await host.StartGroupAsync(default, [], second, Token);
        Assert.Equal([7], second.Value);
    }

    [Fact]
    public void The_checkpoint_has_the_documented_bytes()
    {
        Checkpoint(Open(_disk), [0xAB]);
        Assert.Equal("524B565354415445010000000300000002000000000000000100000000000000AB253F02A5", Convert.ToHexString(_disk.ReadFile("checkpoint")));
        Assert.Equal(3, Open(_disk).LoadedFormat);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(65_500)]
    [InlineData(65_502)]
    [InlineData(65_504)]
    [InlineData(200_000)]
    public void A_snapshot_transfers_the_state_as_it_was_when_opened(int bytes)
    {
        byte[] value = new byte[bytes];
        new SplittableRandom(2).NextBytes(value);
        ISnapshotMachine sender = Checkpoint(Open(_disk), value);
        using IMachineSnapshot snapshot = sender.OpenSnapshot();
        Checkpoint(sender, [1]);
        SimulatedDisk other = new(new SplittableRandom(3));
        Register receiver = Open(other);
        Transfer(snapshot, receiver);
        other.Crash();
        Assert.All([receiver, Open(other)], machine => Assert.True(machine.Applied == snapshot.Position && machine.Value.SequenceEqual(value)));
    }

    [Fact]
    public void A_crash_during_a_checkpoint_or_an_installation_leaves_a_state_that_is_at_least_the_durable_one()
    {
        ISnapshotMachine sender = Open(new SimulatedDisk(new SplittableRandom(3)));
        for (byte i = 1; i <= 3; i++)
            Checkpoint(sender, [i]);
        ISnapshotMachine machine = Checkpoint(Open(_disk), [1]);
        void Check(SimulatedDisk crashed)
        {
            Register restarted = Open(crashed);
            Assert.True(restarted.Applied >= machine.Durable);
            Assert.Equal(restarted.Applied.Index.Value, Assert.Single(restarted.Value));
        }

        CrashExplorer explorer = new(_disk, new SplittableRandom(4));
        explorer.Watch(Check);
        Checkpoint(machine, [2]);
        Transfer(sender.OpenSnapshot(), machine);
        explorer.Explore(Check);
        Assert.Equal(3, machine.Durable.Index.Value);
    }

    [Fact]
    public void A_checkpoint_with_any_flipped_or_missing_byte_is_rejected_before_it_is_loaded()
    {
        Checkpoint(Open(_disk), [1, 2, 3]);
        byte[] intact = _disk.ReadFile("checkpoint");
        Register machine = new();
        for (int at = 0; at < intact.Length; at++)
        {
            foreach (byte[] damaged in new[] { intact[..at], [.. intact[..at], (byte)~intact[at], .. intact[(at + 1)..]] })
            {
                SimulatedDisk disk = new(new SplittableRandom(1));
                disk.WriteFile("checkpoint", damaged);
                Assert.Throws<StorageCorruptException>(() => machine.Open(disk.Root));
            }
        }
        Assert.Empty(machine.Value);
    }

    [Fact]
    public void A_sender_with_a_damaged_checkpoint_saves_its_state_again()
    {
        ISnapshotMachine sender = Checkpoint(Open(_disk), [5]);
        _disk.Corrupt("checkpoint", 32);
        Register receiver = Open(new SimulatedDisk(new SplittableRandom(3)));
        Assert.Throws<StorageCorruptException>(() => Transfer(sender.OpenSnapshot(), receiver));
        Transfer(sender.OpenSnapshot(), receiver);
        Assert.Equal([5], receiver.Value);
    }

    [Fact]
    public void A_full_disk_keeps_the_previous_checkpoint_even_if_Save_wraps_the_exception()
    {
        ISnapshotMachine machine = Checkpoint(Open(_disk), [1]);
        _disk.CapacityBytes = 100_000;
        Assert.Throws<StorageFullException>(() => Checkpoint(machine, new byte[300_000]));
        Assert.Equal(["checkpoint"], _disk.Files());
        Assert.Equal([1], Open(_disk).Value);
        Assert.Equal(1, machine.Durable.Index.Value);
    }

    [Fact]
    public void A_state_that_fails_to_load_is_neither_read_nor_stored()
    {
        ISnapshotMachine sender = Checkpoint(Open(new SimulatedDisk(new SplittableRandom(3))), Register.Unloadable);
        Register machine = Open(_disk);
        Checkpoint(machine, [1]);
        Assert.Throws<InvalidDataException>(() => Transfer(sender.OpenSnapshot(), machine));
        Assert.Throws<InvalidOperationException>(() => machine.Value);
        Assert.Equal([1], Open(_disk).Value);
    }

    bool ICommandResults.IsAwaited(int index) => true;

    void ICommandResults.Set(int index, ReadOnlyMemory<byte> result) => Assert.Equal(0, index);

    private static Register Open(SimulatedDisk disk)
    {
        Register machine = new();
        machine.Open(disk.Root);
        return machine;
    }

    // Reads each piece twice, as a transfer does that resumes.
    private static void Transfer(IMachineSnapshot snapshot, ISnapshotMachine to)
    {
        using IMachineReceiver receiver = to.BeginReceive();
        receiver.Begin(snapshot.Length);
        byte[] piece = new byte[32 * 1024];
        for (long offset = 0; snapshot.Read(offset, piece) is > 0 and int count; offset += count)
            receiver.Write(offset, piece.AsSpan(0, snapshot.Read(offset, piece)));
        receiver.Verify();
        receiver.Install();
    }

    private ISnapshotMachine Checkpoint(ISnapshotMachine machine, byte[] command)
    {
        machine.Apply([new Command(new LogPosition(new Term(2), machine.Applied.Index.Next), command, format: 3)], this);
        machine.Checkpoint();
        return machine;
    }

    // Holds the last command.
    private sealed class Register : InMemoryStateMachine
    {
        public static readonly byte[] Unloadable = [0xFF];

        private byte[] _value = [];

        public byte[] Value => Read(() => _value);

        public int LoadedFormat { get; private set; }

        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command) => _value = command.ToArray();

        protected override void Save(Stream destination)
        {
            try
            {
                destination.Write(_value);
            }
            catch (StorageException failure)
            {
                throw new InvalidDataException("The register cannot be serialized.", failure);
            }
        }

        protected override void Load(Stream source)
        {
            using MemoryStream copy = new();
            source.CopyTo(copy);
            (_value, LoadedFormat) = (copy.ToArray(), Format);
            if (_value.SequenceEqual(Unloadable))
                throw new InvalidDataException("The register cannot be deserialized.");
        }
    }
}
