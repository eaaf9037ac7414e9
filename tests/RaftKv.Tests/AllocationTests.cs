using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>What requests leave to the collector, counted on one thread, with some room: so that it does not creep up.</summary>
[Long]
public sealed class AllocationTests
{
    private const int Rounds = 2000;

    private static readonly byte[] _key = new byte[8];
    private static readonly byte[] _value = new byte[256];

    [Fact]
    public async Task A_linearizable_get_of_256_bytes_stays_within_its_allocation_budget()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync(_key, _value);
        // A member alone confirms a read on the thread that asks.
        AssertBytesEach(760, () => Assert.NotNull(member.Store.GetAsync(_key).AsTask().GetAwaiter().GetResult()));
    }

    [Fact]
    public async Task The_caller_of_a_put_of_256_bytes_stays_within_its_allocation_budget()
    {
        await using OneMember member = await OneMember.OpenAsync();
        AssertBytesEach(1250, () => member.Store.PutAsync(_key, _value).AsTask().Wait());
    }

    [Fact]
    public void Applying_a_batch_of_puts_stays_within_its_allocation_budget()
    {
        const int together = 64;
        using TemporaryFolder folder = new();
        using KeyValueStateMachine machine = new(OsDirectory.Open(folder.Path), new MvccOptions());
        Command[] commands = new Command[together];
        long index = 0;
        byte[][] payloads = [.. Enumerable.Range(0, together).Select(slot => Payload(slot))];
        AssertBytesEach(together * 64, () =>
        {
            for (int i = 0; i < together; i++)
                commands[i] = new Command(new LogPosition(new Term(1), new LogIndex(++index)), payloads[i], MachineFormat.Second);
            machine.Apply(commands, Nobody.Instance);
        });
    }

    private static byte[] Payload(int slot) =>
        CommandCodec.Encode(
            new OperationCommand(Operation.Put(_key, _value)), new WriteDeduplicationStamp(0, slot, 1, CreatesSession: true)).ToArray();

    private static void AssertBytesEach(long bytesMax, Action request)
    {
        for (int i = 0; i < Rounds / 4; i++)
            request();
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int i = 0; i < Rounds; i++)
            request();
        Assert.InRange((GC.GetAllocatedBytesForCurrentThread() - before) / Rounds, 0, bytesMax);
    }

    private sealed class Nobody : ICommandResults
    {
        public static Nobody Instance { get; } = new();

        public void Begin(int index)
        {
        }

        public bool IsAwaited(int index) => false;

        public void Set(int index, ReadOnlyMemory<byte> result) => Assert.Fail("Nobody waits for an answer.");
    }
}
