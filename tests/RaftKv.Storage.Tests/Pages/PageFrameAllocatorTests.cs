using RaftKv.Raft;
using RaftKv.Storage.Pages;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Tests who gets the frames of a full cache while other readers are preempted in their accesses.</summary>
public sealed unsafe class PageFrameAllocatorTests : IDisposable
{
    private const int PageBytes = 1024;
    private const int FrameCount = 32 << 10;

    private readonly ReaderRegistry _readers = new();
    private readonly PageTable _table = new();
    private readonly PageFrameAllocator _allocator;
    private uint _nextPage;

    public PageFrameAllocatorTests()
    {
        PageFile file = new(new SimulatedDisk(new SplittableRandom(1)).Root.Create("store"), PageBytes);
        _allocator = new PageFrameAllocator(new Lock(), file, _readers, _table, FrameCount * PageBytes);
    }

    public void Dispose()
    {
        _allocator.Dispose();
        _table.Dispose();
    }

    [Theory]
    [InlineData(2, 100, 400)]
    [InlineData(100, 800, FrameCount / 16)]
    [InlineData(1000, 800, FrameCount / 16)]
    public void The_spare_frames_follow_the_number_of_readers_up_to_a_limit(int readerCount, int loadsMin, int loadsMax)
    {
        ReaderSlot[] slots = FillCacheAndBeginAccesses(readerCount);

        Assert.InRange(LoadUntilRefused(slots[^1], beginsAccesses: true), loadsMin, loadsMax);
    }

    [Fact]
    public void Preempted_accesses_finish_in_any_order_and_leave_a_reserve_for_the_oldest()
    {
        ReaderSlot[] slots = FillCacheAndBeginAccesses(64);
        LoadUntilRefused(slots[^1], beginsAccesses: true);

        Assert.All(slots[1..^1], slot => Assert.True(TryLoad(slot)));
        Assert.False(TryLoad(slots[^1]));
        Assert.InRange(LoadUntilRefused(slots[1], beginsAccesses: false), 1, FrameCount / 32);
        Assert.All(Enumerable.Range(0, FrameCount / 64), _ => Assert.True(TryLoad(slots[0])));
        Assert.InRange(_allocator.NativeMemoryBytes, 0, FrameCount * PageBytes);
    }

    // Returns the readers, the one that counts as the oldest first.
    private ReaderSlot[] FillCacheAndBeginAccesses(int readerCount)
    {
        ReaderSlot[] slots = [.. Enumerable.Range(0, readerCount).Select(_ => _readers.AcquireSlot()).OrderBy(slot => slot.SlotIndex)];
        Assert.Equal(FrameCount, LoadUntilRefused(slots[0], beginsAccesses: true));
        foreach (ReaderSlot slot in slots)
            slot.AccessEpoch = _readers.ReclamationEpoch;
        return slots;
    }

    private int LoadUntilRefused(ReaderSlot slot, bool beginsAccesses)
    {
        for (int count = 0; count < FrameCount; count++)
        {
            if (beginsAccesses)
                slot.AccessEpoch = _readers.ReclamationEpoch;
            if (!TryLoad(slot))
                return count;
        }
        return FrameCount;
    }

    private bool TryLoad(ReaderSlot slot)
    {
        if (!_allocator.TryTake(slot, out long frame))
            return false;
        _allocator.GetOrAddPageTableEntry(_nextPage++, frame)->FrameAddress = frame;
        return true;
    }
}
