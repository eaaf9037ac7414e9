using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Tests that the registry gives up the slots of past readers, and never those of current ones.</summary>
public class ReaderRegistryTests
{
    private readonly ReaderRegistry _readers = new();

    [Theory]
    [InlineData(0, true)]
    [InlineData(500, false)]
    [InlineData(999, true)]
    public void The_registry_shrinks_around_a_reader_that_stays_open(int openIndex, bool hasWriter)
    {
        ReaderSlot[] slots = Acquire(1000);
        ReaderSlot open = slots[openIndex];
        open.SnapshotTransactionId = 7;
        open.AccessEpoch = 0;
        foreach (ReaderSlot slot in slots.Where(slot => slot != open))
            ReaderRegistry.ReleaseSlot(slot);

        for (int scan = 0; scan <= ReaderRegistry.ScansPerShrink; scan++)
            Assert.Equal(hasWriter ? 7 : 0, hasWriter ? _readers.OldestSnapshot(100) : _readers.OldestAccessEpoch());

        Assert.Equal(ReaderRegistry.SlotsMin, _readers.SlotCount);
        Assert.Equal(1, _readers.CountTakenSlots());
        Assert.Distinct(Acquire(1000).Append(open).Select(slot => slot.SlotIndex));
    }

    [Fact]
    public void A_reader_that_registers_while_the_registry_shrinks_is_seen() => Parallel.For(0, 4, thread =>
    {
        for (int round = 0; round < 20_000; round++)
        {
            ReaderSlot[] slots = Acquire(round % 200 == 0 ? 100 : 1);
            Interlocked.Exchange(ref slots[^1].SnapshotTransactionId, thread);
            Assert.InRange(_readers.OldestSnapshot(100), 0, thread);
            Assert.True(_readers.HasSnapshotBetween(thread, thread + 1));
            Array.ForEach(slots, ReaderRegistry.ReleaseSlot);
        }
    });

    private ReaderSlot[] Acquire(int count) => [.. Enumerable.Range(0, count).Select(_ => _readers.AcquireSlot())];
}
