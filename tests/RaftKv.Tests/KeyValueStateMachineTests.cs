using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests;

/// <summary>The replicated machine: etcd's rules, judged against a model that copies the whole state for every revision.</summary>
public sealed class KeyValueStateMachineTests
{
    private static readonly MvccOptions Small = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 8192 };

    [Fact]
    public void Every_result_matches_the_model_regardless_of_batching() => Rounds.Run(60, random =>
    {
        SimulatedDisk disk = new(random.Fork("disk"));
        using KeyValueStateMachine machine = new(disk.Root, Small);
        ModelStore model = new();
        CommandGenerator generator = new(random.Fork("commands"));
        long index = 0;
        for (int round = 0; round < 30; round++)
        {
            StoreCommand[] commands = [.. Enumerable.Range(0, random.Range(1, 8)).Select(_ => generator.Command())];
            CollectedResults responses = Apply(machine, commands, ref index, round < 10 ? MachineFormat.First : MachineFormat.Second);
            for (int i = 0; i < commands.Length; i++)
                Assert.Equal(Text.Of(model.Apply(commands[i])), Text.Of(responses[i]));
            generator.Revision = model.Revision;
            CompareReads(machine, model, generator, random);
            if (machine.CheckpointDue)
                machine.Checkpoint();
        }
        Assert.Equal(new LogPosition(new Term(3), new LogIndex(index)), machine.Applied);
        CompareHistory(machine, model);
    });

    [Fact]
    public void Machines_that_applied_the_same_log_in_different_batches_have_the_same_hash() => Rounds.Run(20, random =>
    {
        CommandGenerator generator = new(random.Fork("commands"));
        StoreCommand[] log = [.. Enumerable.Range(0, 150).Select(_ => generator.Command())];
        uint[] hashes = [.. Enumerable.Range(0, 3).Select(copy =>
        {
            SplittableRandom cuts = random.Fork($"copy {copy}");
            using KeyValueStateMachine machine = new(new SimulatedDisk(cuts.Fork("disk")).Root, Small);
            long index = 0;
            for (int start = 0, count; start < log.Length; start += count)
            {
                count = Math.Min(cuts.Range(1, 20), log.Length - start);
                Apply(machine, log[start..(start + count)], ref index);
                if (cuts.Chance(0.1))
                    machine.Checkpoint();
            }
            using MvccReadTransaction snapshot = machine.Store.BeginRead();
            Assert.Equal(RevisionStatus.Ok, snapshot.TryHash(0, out uint hash));
            return hash;
        })];

        Assert.Equal(hashes[0], hashes[1]);
        Assert.Equal(hashes[0], hashes[2]);
    });

    [Fact]
    public void A_batch_with_a_compaction_retried_after_a_full_disk_applies_each_command_once()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using KeyValueStateMachine machine = new(disk.Root, Small);
        long index = 0;
        Apply(machine, [new OperationCommand(Operation.Put("counted", ""))], ref index);
        StoreCommand[] batch =
        [
            new OperationCommand(Operation.Put("counted", "")),
            new CompactCommand(2),
            .. Enumerable.Range(0, 20).Select(static key => new OperationCommand(Operation.Put($"large/{key}", new string('x', 1_000_000)))),
        ];
        disk.CapacityBytes = disk.UsedBytes + 100_000;
        long refused = index;
        Assert.Throws<StorageFullException>(() => Apply(machine, batch, ref refused));
        disk.CapacityBytes = long.MaxValue;

        Apply(machine, batch, ref index);

        using MvccReadTransaction view = machine.Store.BeginRead();
        Assert.Equal((2, 23), (view.Get("counted"u8.ToArray())!.Version, view.Revision));
    }

    [Fact]
    public void Malformed_commands_change_nothing_and_are_reported_as_malformed()
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Small);
        byte[][] noise = [[], [0], [99, 1, 2], [MachineFormat.First, 1, 7]];
        Command[] commands = [.. noise.Select((bytes, i) => new Command(new LogPosition(new Term(1), new LogIndex(i + 1)), bytes))];
        CollectedResults responses = new(commands.Length);

        machine.Apply(commands, responses);

        for (int i = 0; i < commands.Length; i++)
            Assert.Equal(StoreCommandStatus.Malformed, responses[i].Status);
        Assert.Equal(1, machine.Store.Revision);
        Assert.Equal(new LogIndex(commands.Length), machine.Applied.Index);
    }

    [Fact]
    public void An_oversized_key_makes_a_command_malformed_even_in_the_branch_that_does_not_run()
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Small);
        byte[] key = new byte[MvccStore.KeyBytesMax + 1];
        long index = 0;

        CollectedResults responses = Apply(machine,
        [
            new OperationCommand(Operation.Put(key, key)),
            new OperationCommand(Operation.Nested(Transaction.When().Then(Operation.Put("k", "v")).Else(Operation.Put(key, key)))),
        ], ref index);

        Assert.Equal(StoreCommandStatus.Malformed, responses[0].Status);
        Assert.Equal(StoreCommandStatus.Malformed, responses[1].Status);
        Assert.Equal(1, machine.Store.Revision);
    }

    [Fact]
    public void A_restart_resumes_from_the_last_checkpoint()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        long index = 0;
        using (KeyValueStateMachine machine = new(disk.Root, Small))
        {
            Apply(machine, [new OperationCommand(Operation.Put("a", "1"))], ref index);
            machine.Checkpoint();
            Apply(machine, [new OperationCommand(Operation.Put("a", "2"))], ref index);
        }

        using KeyValueStateMachine again = new(disk.Root, Small);

        Assert.Equal(new LogIndex(1), again.Applied.Index);
        Assert.Equal(again.Applied, again.Durable);
        Assert.Equal(2, again.Store.Revision);
    }

    [Fact]
    public void The_file_shrinks_after_a_compaction_while_writes_continue()
    {
        const int roundsMax = 2000;
        SimulatedDisk disk = new(new SplittableRandom(1));
        using KeyValueStateMachine machine = new(disk.Root, Small);
        long index = 0;
        foreach (int[] numbers in Enumerable.Range(0, 1000).Chunk(50))
            Apply(machine, [.. numbers.Select(n => new OperationCommand(Operation.Put($"k{n:D4}", new string('v', 200))))], ref index);
        machine.Checkpoint();
        long full = machine.Store.FileBytes;

        Apply(machine, [new OperationCommand(Operation.Delete(KeyRange.Prefix("k")))], ref index);
        Apply(machine, [new CompactCommand(machine.Store.Revision)], ref index);
        int rounds = 0;
        while (machine.Store.FileBytes > full / 4 && ++rounds < roundsMax)
        {
            Apply(machine, [new OperationCommand(Operation.Put("counter", "more"))], ref index);
            machine.Checkpoint();
        }

        Assert.InRange(rounds, 1, roundsMax - 1);
        Assert.Empty(machine.Store.Check().Defects);
    }

    [Fact]
    public void A_large_delete_is_one_revision_and_is_rolled_back_if_shutdown_interrupts_it()
    {
        const int Keys = 3000;
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Small);
        long index = 0;
        Apply(machine, [.. Enumerable.Range(0, Keys).Select(n => new OperationCommand(Operation.Put($"k{n:D4}", "v")))], ref index);
        LogPosition applied = machine.Applied;
        OperationCommand deletion = new(Operation.Delete(KeyRange.Between("k0001", "k2999")));
        int requested = 0;
        machine.ApplyOptions = new() { HasCloseTimedOut = () => ++requested > 2 };

        long given = index;
        Assert.Throws<OperationCanceledException>(() => Apply(machine, [deletion], ref given));

        Assert.Equal((applied, Keys + 1), (machine.Applied, machine.Store.Revision));
        machine.ApplyOptions = new();
        DeleteResult deleted = (DeleteResult)Apply(machine, [deletion], ref index)[0].Operation!;
        Assert.Equal((Keys - 2, Keys + 2), (deleted.Deleted, deleted.Revision));
        Assert.Equal(Keys + 2, machine.Store.Revision);
        using MvccReadTransaction snapshot = machine.Store.BeginRead();
        Assert.Equal(2, snapshot.Range(MvccQueryAdapter.CreateCountQuery(KeyRange.All, revision: 0)).Count);
    }

    [Fact]
    public void A_failure_to_open_a_slice_does_not_block_closing_the_state_machine()
    {
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, Small);
        machine.Store.Dispose();

        Assert.Throws<ObjectDisposedException>(() => machine.OpenSlice(default, format: 1));

        Assert.True(machine.StoreFile.ReaderGate.CloseAsync().IsCompleted);
    }

    // As the machine says that it keeps no commands, their memory is another's afterwards.
    internal static CollectedResults Apply(KeyValueStateMachine machine, StoreCommand[] commands, ref long index,
        int format = MachineFormat.First)
    {
        Assert.False(machine.KeepsCommands);
        Command[] batch = new Command[commands.Length];
        byte[][] memory = [.. commands.Select(command => CommandCodec.Encode(command).ToArray())];
        for (int i = 0; i < batch.Length; i++)
            batch[i] = new Command(new LogPosition(new Term(3), new LogIndex(++index)), memory[i], format);
        CollectedResults results = new(batch.Length);
        machine.Apply(batch, results);
        foreach (byte[] command in memory)
            command.AsSpan().Fill(0xDB);
        return results;
    }

    private static void CompareReads(KeyValueStateMachine machine, ModelStore model, CommandGenerator generator, SplittableRandom random)
    {
        using MvccReadTransaction snapshot = machine.Store.BeginRead();
        for (int i = 0; i < 4; i++)
        {
            KeyRange keys = generator.Range();
            long oldest = Math.Max(1, model.Compacted);
            long revision = random.Chance(0.5) ? 0 : oldest + random.Next(model.Revision - oldest + 1);
            int limit = random.Next(4);
            bool keysOnly = random.Chance(0.3);
            RangeResult found = MvccQueryAdapter.ToResult(snapshot.Range(
                MvccQueryAdapter.CreateRangeQuery(keys, new RangeOptions { Revision = revision, Limit = limit, KeysOnly = keysOnly })),
                snapshot.Revision);
            Assert.Equal(Text.Of(model.Range(keys, revision, limit, keysOnly)), Text.Of(found));
        }
    }

    private static void CompareHistory(KeyValueStateMachine machine, ModelStore model)
    {
        using MvccReadTransaction snapshot = machine.Store.BeginRead();
        long from = Math.Max(2, model.Compacted + 1);
        ChangeQuery all = new() { FromRevision = from, WithPrevious = true, ChangesMax = int.MaxValue, BytesMax = long.MaxValue };
        ChangeBatch changes = snapshot.ReadChanges(all);

        Assert.Equal(
            model.Events.Where(change => change.Revision >= from).Select(change => $"{change.Kind} {Text.Of(change.Current)}"),
            changes.Changes.Select(WatchEvent.Of).Select(change => $"{change.Kind} {Text.Of(change.Current)}"));
        Assert.Equal(model.Revision + 1, changes.NextRevision);
    }
}
