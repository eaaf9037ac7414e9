using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>Keys whose old values are dropped: by the same rule on all members, and only once all of them know it.</summary>
public sealed class TransientKeysTests
{
    private static readonly StoreCommand Declaration = new UpdateRecordsCommand(
        [TransientValueRuleRecords.CreateRecordChange("c/"u8.ToArray(), new byte[1])]);

    [Theory]
    [InlineData(MachineFormat.Third, 3000)]
    [InlineData(MachineFormat.Fourth, 0)]
    public void Old_values_are_dropped_only_under_declared_prefixes_and_only_from_the_fourth_format(int format, int oldBytes)
    {
        using KeyValueStateMachine machine = Open();
        Apply(machine, [Declaration, .. Puts(3000), .. Puts(5)], format, batchMax: 1, new SplittableRandom(1));
        static StoreCommand[] Puts(int bytes) =>
            [Put("c/1", bytes), new OperationCommand(Operation.Put("c/text", new string('x', bytes))), Put("own", bytes)];

        using MvccReadTransaction view = machine.Store.BeginRead();
        IEnumerable<int> LengthsAt(long revision) =>
            view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1], Revision = revision }).Items.Select(pair => pair.Value.Length);
        Assert.Equal([oldBytes, 3000, 3000], LengthsAt(4));
        Assert.Equal([5, 5, 5], LengthsAt(7));
    }

    [Fact]
    public void Members_reach_the_same_state_regardless_of_batching_and_leak_no_pages() => Rounds.Run(40, random =>
    {
        List<StoreCommand> log = [.. Enumerable.Range(0, 150).Select(i => Draw(random, i))];
        log.Insert(random.Next(30), Declaration);
        using KeyValueStateMachine one = Open();
        using KeyValueStateMachine other = Open();

        Apply(one, log, MachineFormat.Fourth, batchMax: 1, random);
        Apply(other, log, MachineFormat.Fourth, batchMax: 60, random);

        Assert.Equal(Digest(one), Digest(other));
        Assert.Equal(Hash(one), Hash(other));
        other.Checkpoint();
        Assert.Empty(other.Store.Check().Defects);
    });

    [Fact]
    public async Task Dropping_old_values_does_not_change_the_hash_of_their_revision()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.DropOldValuesAsync("c/"u8.ToArray());
        long revision = (await member.Store.PutAsync("c/1", "old")).Revision;
        uint before = member.Store.Hash(revision);

        await member.Store.PutAsync("c/1", "new");

        Assert.Equal(before, member.Store.Hash(revision));
    }

    private static StoreCommand Draw(SplittableRandom random, int location) => random.Next(40) switch
    {
        0 => new OperationCommand(Operation.Delete(KeyRange.All)),
        1 => new CompactCommand(location / 2),
        2 or 3 => new OperationCommand(Operation.Delete($"c/{random.Next(20)}")),
        _ => Put($"{(random.Chance(0.7) ? "c" : "d")}/{random.Next(20)}", random.Chance(0.5) ? 1 + random.Next(100) : 5000),
    };

    private static uint Hash(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, TransientValueRuleRecords.ReadAll(view), long.MaxValue, out uint hash));
        return hash;
    }

    private static byte[] Digest(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        byte[] keys = view.HashSlice([], long.MaxValue, out byte[] next);
        return next.Length == 0 ? keys : [.. keys, .. view.HashSlice(next, long.MaxValue, out _)];
    }

    private static KeyValueStateMachine Open() => new(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { CacheBytes = 4 << 20 });

    private static OperationCommand Put(string key, int bytes) => new(Operation.Put(Encoding.UTF8.GetBytes(key), new byte[bytes]));

    private static void Apply(KeyValueStateMachine machine, List<StoreCommand> log, int format, int batchMax, SplittableRandom random)
    {
        Command[] entries =
            [.. log.Select((command, i) => new Command(new LogPosition(new Term(1), new LogIndex(i + 1)), CommandCodec.Encode(command), format))];
        for (int at = 0, count; at < entries.Length; at += count)
        {
            count = Math.Min(1 + random.Next(batchMax), entries.Length - at);
            machine.Apply(entries.AsSpan(at, count), new CollectedResults(count));
        }
    }
}
