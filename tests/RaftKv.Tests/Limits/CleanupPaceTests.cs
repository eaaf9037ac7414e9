using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Limits;

/// <summary>A member that is never idle removes compacted history as fast as its commands create it.</summary>
public sealed class CleanupPaceTests
{
    [Fact]
    public void Transactions_with_many_puts_do_not_outrun_compaction()
    {
        const int putsPerTransaction = 100;
        using KeyValueStateMachine machine = new(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());
        OperationCommand puts = new(Operation.Nested(
            Transaction.Always([.. Enumerable.Range(0, putsPerTransaction).Select(key => Operation.Put($"{key}", new string('v', 200)))])));
        long index = 0;

        for (int round = 0; round < 100; round++)
        {
            Apply(puts);
            Apply(new CompactCommand(machine.Store.Revision));
        }

        Assert.Equal(101, machine.Store.CompactedRevision);
        Assert.InRange(machine.Store.UsedBytes, 0, 256 << 10);

        void Apply(StoreCommand command) => machine.Apply(
            [new Command(new LogPosition(new Term(1), new LogIndex(++index)), CommandCodec.Encode(command), MachineFormat.Newest)],
            new CollectedResults(1, true));
    }
}
