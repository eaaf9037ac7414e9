using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Sessions;

/// <summary>A write that is tried again is applied once, and answered as it was the first time.</summary>
public sealed class SessionTests : IDisposable
{
    private static readonly MvccOptions _small = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 8192 };

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));
    private KeyValueStateMachine _machine;
    private long _index;

    public SessionTests() => _machine = new KeyValueStateMachine(_disk.Root, _small);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_repeated_write_returns_its_original_result_and_is_not_applied_again(bool restarts)
    {
        WriteDeduplicationStamp put = new(7, 0, 1, CreatesSession: true);
        WriteDeduplicationStamp swap = new(7, 70, 1, CreatesSession: false);
        Transaction transaction = Transaction.When(Compare.Version("k").Equal(1)).Then(Operation.Get("k"), Operation.Put("k", "2"));
        StoreResult first = Apply(Operation.Put("k", "1"), put);
        StoreResult second = Apply(Operation.Nested(transaction), swap);

        if (restarts)
            Restart();

        Assert.Equal(Text.Of(first.Operation!), Text.Of(Apply(Operation.Put("k", "1"), put).Operation!));
        Assert.Equal(Text.Of(second.Operation!), Text.Of(Apply(Operation.Nested(transaction), swap).Operation!));
        Assert.Equal(3, _machine.Store.Revision);
    }

    [Fact]
    public void An_abandoned_write_is_not_applied_after_the_next_write_in_its_slot()
    {
        Apply(Operation.Put("k", "new"), new WriteDeduplicationStamp(7, 3, 2, CreatesSession: true));

        StoreResult late = Apply(Operation.Put("k", "old"), new WriteDeduplicationStamp(7, 3, 1, CreatesSession: true));

        Assert.Equal((StoreCommandStatus.AbandonedBySender, 2), (late.Status, late.Revision));
    }

    [Fact]
    public void A_repeated_write_whose_response_was_too_large_to_cache_is_reported_as_applied()
    {
        WriteDeduplicationStamp stamp = new(7, 0, 1, CreatesSession: true);
        Apply(Operation.Put("k", new string('x', 2000)), new WriteDeduplicationStamp(7, 1, 1, CreatesSession: true));
        Operation deletion = Operation.Delete(KeyRange.All, new DeleteOptions { ReturnPrevious = true });

        Assert.Equal(StoreCommandStatus.Applied, Apply(deletion, stamp).Status);
        Assert.Equal(StoreCommandStatus.AppliedWithoutResponse, Apply(deletion, stamp).Status);
    }

    [Theory]
    [InlineData(MachineFormat.Fourth, 1, (int)WriteEffect.Unknown)]
    [InlineData(MachineFormat.Fifth, 1, (int)WriteEffect.Changed)]
    [InlineData(MachineFormat.Fifth, 2, (int)WriteEffect.Unchanged)]
    public void From_format_five_a_session_records_whether_an_uncached_write_changed_a_key(int format, int version, int effect)
    {
        WriteDeduplicationStamp stamp = new(7, 0, 1, CreatesSession: false);
        Apply(Operation.Put("k", new string('x', 2000)), new WriteDeduplicationStamp(7, 1, 1, CreatesSession: true));
        Operation swap = Operation.Nested(
            Transaction.When(Compare.Version("k").Equal(version)).Then(Operation.Get("k"), Operation.Put("k", "")).Else(Operation.Get("k")));
        Apply(swap, stamp, format);
        Restart();

        StoreResult again = Apply(swap, stamp, MachineFormat.Newest);

        Assert.Equal((StoreCommandStatus.AppliedWithoutResponse, (WriteEffect)effect), (again.Status, again.Effect));
    }

    [Fact]
    public void The_least_recently_used_session_is_evicted_and_its_next_write_is_rejected()
    {
        for (int session = 1; session <= SessionTable.SessionsMax + 1; session++)
            Apply(Operation.Put("k", "v"), new WriteDeduplicationStamp(session, 0, 1, CreatesSession: true));
        Restart();

        Assert.Equal(
            StoreCommandStatus.SessionEvicted, Apply(Operation.Put("k", "v"), new WriteDeduplicationStamp(1, 0, 2, CreatesSession: false)).Status);
        Assert.Equal(StoreCommandStatus.Applied, Apply(Operation.Put("k", "v"), new WriteDeduplicationStamp(2, 0, 2, CreatesSession: false)).Status);
    }

    [Long]
    [Fact]
    public void Sessions_with_many_slots_are_evicted_sooner()
    {
        const int Large = 7;
        for (int session = 1; session <= Large; session++)
            Apply(
                Operation.Put("k", "v"),
                new WriteDeduplicationStamp(session, WriteDeduplicationStamp.InFlightWritesMax - 1, 2, CreatesSession: true));
        Restart();

        for (int session = 1; session <= Large; session++)
        {
            StoreCommandStatus expected = session > 2 ? StoreCommandStatus.AbandonedBySender : StoreCommandStatus.SessionEvicted;
            Assert.Equal(
                expected,
                Apply(
                    Operation.Put("k", "v"),
                    new WriteDeduplicationStamp(session, WriteDeduplicationStamp.InFlightWritesMax - 1, 1, CreatesSession: false))
                    .Status);
        }
    }

    [Long]
    [Fact]
    public void Writes_beyond_the_response_cache_of_a_session_are_still_reported_as_applied()
    {
        const int ResponseBytes = 900;
        const int Writes = (int)(SessionTable.ResponseBytesPerSessionMax / ResponseBytes) + 1;
        Operation read = Operation.Nested(Transaction.When().Then(Operation.Get("k"), Operation.Put("other", "v")));
        Apply(Operation.Put("k", new string('x', ResponseBytes)), new WriteDeduplicationStamp(7, 0, 1, CreatesSession: true));
        for (int slot = 1; slot <= Writes; slot++)
            Apply(read, new WriteDeduplicationStamp(7, slot, 1, CreatesSession: false));

        Assert.Equal(StoreCommandStatus.Applied, Apply(read, new WriteDeduplicationStamp(7, 1, 1, CreatesSession: false)).Status);
        Assert.Equal(StoreCommandStatus.AppliedWithoutResponse, Apply(read, new WriteDeduplicationStamp(7, Writes, 1, CreatesSession: false)).Status);
        StoreResult refused = Apply(
            Operation.Put("k", "v", new PutOptions { Lease = 9 }), new WriteDeduplicationStamp(7, Writes, 2, CreatesSession: false));
        Assert.Equal(refused.Status, Apply(Operation.Put("k", "v"), new WriteDeduplicationStamp(7, Writes, 2, CreatesSession: false)).Status);
    }

    public void Dispose() => _machine.Dispose();

    private void Restart()
    {
        _machine.Checkpoint();
        _machine.Dispose();
        _machine = new KeyValueStateMachine(_disk.Root, _small);
    }

    private StoreResult Apply(Operation operation, WriteDeduplicationStamp stamp, int format = MachineFormat.Second)
    {
        OperationCommand command = new(operation);
        ReadOnlyMemory<byte> payload = CommandCodec.Encode(command, stamp);
        CollectedResults results = new(1);
        _machine.Apply([new Command(new LogPosition(new Term(1), new LogIndex(++_index)), payload, format)], results);
        return results[0];
    }
}
