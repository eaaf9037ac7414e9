using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>
/// The store's file has a format of its own, and goes to other members as it is: so it changes where the log says that all of them read it, and
/// members whose files differ hold the same all the same.
/// </summary>
public sealed class StoreFormatTests
{
    private static readonly MvccOptions Small = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 8192, SettledBytesMax = 0 };

    [Fact]
    public void The_store_file_format_is_raised_when_the_machine_format_is_activated()
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Small);
        StoreCommand[] commands = [new CommandGenerator(new SplittableRandom(1)).Command()];
        long index = 0;
        KeyValueStateMachineTests.Apply(machine, commands, ref index);
        Assert.Equal(2, machine.Store.Format);
        KeyValueStateMachineTests.Apply(machine, commands, ref index, MachineFormat.Second);
        Assert.Equal(3, machine.Store.Format);
        KeyValueStateMachineTests.Apply(machine, commands, ref index, MachineFormat.Third);
        Assert.Equal(4, machine.Store.Format);
        KeyValueStateMachineTests.Apply(machine, commands, ref index, MachineFormat.Sixth);
        Assert.Equal(4, machine.Store.Format);
        KeyValueStateMachineTests.Apply(machine, commands, ref index, MachineFormat.Seventh);
        Assert.Equal(5, machine.Store.Format);
    }

    // A member that lags gets the later format before it has applied what raises it. One that is rebuilt may get a state from before.
    [Theory]
    [InlineData(MachineFormat.First, MachineFormat.Second)]
    [InlineData(MachineFormat.Second, MachineFormat.First)]
    [InlineData(MachineFormat.Second, MachineFormat.Third)]
    [InlineData(MachineFormat.Third, MachineFormat.Second)]
    public void State_transfer_works_between_stores_of_different_formats(int receiversFormat, int giversFormat) => Rounds.Run(10, random =>
    {
        CommandGenerator generator = new(random.Fork("commands"));
        StoreCommand[][] log = [.. Enumerable.Range(0, 30).Select(batch =>
        {
            generator.Revision = 1 + 3 * batch;
            return Enumerable.Range(0, 5).Select(_ => generator.Command()).ToArray();
        })];
        using KeyValueStateMachine giver = new(new SimulatedDisk(random.Fork("giver")).Root, Small);
        using KeyValueStateMachine receiver = new(new SimulatedDisk(random.Fork("receiver")).Root, Small);
        long given = ApplyAll(giver, log[..20], 0, giversFormat);
        giver.Checkpoint();
        ApplyAll(receiver, log[..10], 0, receiversFormat);

        Give(giver, receiver);

        Assert.Equal(giver.Store.Format, receiver.Store.Format);
        Assert.Equal(giver.Applied, receiver.Applied);
        Assert.Equal(Digest(giver), Digest(receiver));
        ApplyAll(giver, log[20..], given, giversFormat);
        ApplyAll(receiver, log[20..], given, MachineFormat.Third);
        Assert.Equal(4, receiver.Store.Format);
        Assert.Equal(Digest(giver), Digest(receiver));
        Assert.Empty(receiver.Store.Check().Defects);
    });

    private static long ApplyAll(KeyValueStateMachine machine, StoreCommand[][] log, long index, int format)
    {
        foreach (StoreCommand[] batch in log)
            KeyValueStateMachineTests.Apply(machine, batch, ref index, format);
        return index;
    }

    private static void Give(KeyValueStateMachine giver, KeyValueStateMachine receiver)
    {
        using IMachineSnapshot state = giver.OpenSnapshot();
        using IMachineReceiver copy = receiver.BeginReceive();
        copy.Begin(state.Length);
        byte[] piece = new byte[4096];
        long offset = 0;
        for (int read = state.Read(offset, piece); read > 0; read = state.Read(offset, piece))
        {
            copy.Write(offset, piece.AsSpan(0, read));
            offset += read;
        }
        copy.Verify();
        long generation = receiver.Metadata.RecordChangeGeneration;
        copy.Install();
        Assert.True(receiver.Metadata.RecordChangeGeneration > generation, "Copies of records would outlive the state that they were read from.");
    }

    // All that members compare: the slices of the state, and the hash of the history.
    private static string Digest(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        List<string> digests = [];
        byte[] from = [];
        do
        {
            digests.Add(Convert.ToHexString(view.HashSlice(from, 2000, out from)));
        }
        while (from.Length > 0);
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        return $"{string.Join(' ', digests)} {hash}";
    }
}
