using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Tests.Start;

public sealed class NewWitnessTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_witness_needs_no_state_if_its_log_begins_before_it_was_added(bool isWitness)
    {
        (NodeId first, NodeId second, NodeId self) = (new(1), new(2), new(3));
        Configuration added = new([first, second, self], witnesses: isWitness ? [self] : []);
        PersistedGroupState state = new(new HardState(new Term(1), first, new LogIndex(2)), LogPosition.Zero, new Configuration([first, second]));
        using WriteAheadLog log = WriteAheadLog.Open(FileLoss.DiskWith([]).Root, new() { SegmentBytes = RaftNodeOptions.LogSegmentBytesMin });
        WalBatch batch = new();
        batch.AddEntry(0, 1, 1, (byte)EntryKind.Noop, []);
        batch.AddEntry(0, 2, 1, (byte)EntryKind.Configuration, ConfigurationCodec.Encode(added));
        batch.SetState(0, (state with { ConfigurationIndexes = [new LogIndex(2)] }).Encode());
        log.Append(batch);
        EntryStore store = new(log, default, Configuration.Empty);

        store.Release(new LogIndex(1));

        Assert.Equal(isWitness ? StateCondition.Fits : StateCondition.BehindLog, store.Replacement.CompareState(self, LogPosition.Zero));
        Assert.Equal(isWitness, Record.Exception(() => store.Restore(self, LogPosition.Zero)) is null);
    }
}
