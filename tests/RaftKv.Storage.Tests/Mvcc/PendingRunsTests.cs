using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>The large values of a batch are written together.</summary>
public sealed class PendingRunsTests
{
    private static readonly byte[] Value = [.. Enumerable.Repeat((byte)7, 1500)];

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Fact]
    public void Values_in_consecutive_pages_take_few_writes()
    {
        using MvccStore store = MvccStore.Open(_disk.Root, new MvccOptions());
        long before = _disk.Writes;
        using (MvccWriteTransaction batch = store.BeginWrite())
        {
            for (byte key = 0; key < 100; key++)
                batch.Put([key], Value);
            batch.Commit(new StorePosition(1, 1));
        }

        Assert.InRange(_disk.Writes - before, 1, 15);
        using MvccReadTransaction view = store.BeginRead();
        for (byte key = 0; key < 100; key++)
            Assert.Equal(Value, view.Get([key])!.Value.ToArray());
    }

    [Fact]
    public void A_rule_for_transient_values_can_read_one_that_the_same_batch_has_put()
    {
        using MvccStore store = MvccStore.Open(_disk.Root, new MvccOptions());
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.DropOldValues([new TransientValues { KeyPrefix = "k"u8.ToArray(), ValuePrefix = Value.AsMemory(0, 1) }]);
        long first = batch.Put("key"u8, Value);
        batch.BeginCommand();
        batch.Put("key"u8, "next"u8);

        Assert.Empty(Assert.Single(batch.Range(new RangeQuery { Key = "key"u8.ToArray(), Revision = first }).Items).Value.ToArray());
    }
}
