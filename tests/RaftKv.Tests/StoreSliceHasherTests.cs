using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>Source: <see cref="StoreSliceHasher"/>: what members compare of their states.</summary>
public sealed class StoreSliceHasherTests
{
    private const int Leases = 1000;

    [Fact]
    public void Slice_digests_detect_differences_in_leases_as_well_as_in_keys()
    {
        List<string> state = Digests(timeToLive: 5000, "1");
        Assert.Equal(state, Digests(timeToLive: 5000, "1"));

        Assert.Equal([false, true], state.Zip(Digests(timeToLive: 5000, "2"), Enumerable.SequenceEqual));
        Assert.Equal([true, false], state.Zip(Digests(timeToLive: 5001, "1"), Enumerable.SequenceEqual));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(5)]
    public void Slice_digests_do_not_depend_on_how_the_log_was_batched(int size)
    {
        List<Command> log = [];
        for (int entry = 1; entry <= 40; entry++)
        {
            WriteDeduplicationStamp stamp = new(SessionId: 1 + (entry % 2), Slot: entry * 37 % 200, Sequence: entry, CreatesSession: entry <= 2);
            StoreCommand command = entry % 3 == 0
                ? new GrantLeaseCommand(entry, 5000)
                : new OperationCommand(Operation.Put($"k{entry % 7}", $"v{entry}"));
            ReadOnlyMemory<byte> payload = CommandCodec.Encode(command, stamp);
            log.Add(new Command(new LogPosition(new Term(1), new LogIndex(entry)), payload, MachineFormat.Second));
        }
        Assert.Equal(Digests(log.Chunk(1)), Digests(log.Chunk(size)));
    }

    private static List<string> Digests(long timeToLive, string value)
    {
        List<StoreCommand> commands = [new OperationCommand(Operation.Put("k", value))];
        for (int lease = 1; lease <= Leases; lease++)
            commands.Add(new GrantLeaseCommand(lease, lease == Leases ? timeToLive : 5000));
        return Digests([[.. commands.Select((command, at) =>
            new Command(new LogPosition(new Term(1), new LogIndex(at + 1)), CommandCodec.Encode(command), MachineFormat.Second))]]);
    }

    private static List<string> Digests(IEnumerable<Command[]> batches)
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());
        foreach (Command[] batch in batches)
            machine.Apply(batch, new CollectedResults(batch.Length));
        return StoreDigests.OfSlices(machine, MachineFormat.Second);
    }
}
