namespace RaftKv.Storage.Pages;

/// <summary>
/// Manages the page cache's native memory within one budget. Frames hold pages, or pieces of the page table. An unlinked frame is reused only after
/// every access that might still read it has ended (epoch-based reclamation).
/// </summary>
/// <remarks>
/// <para>Some frames are reserved for the oldest running access, because it has no older access to wait for. Freed frames refill the reserve first.
/// Guarded by the cache's lock.</para>
/// <para>The page table keeps the frames that it gets, but it never has more than two nodes for each frame that is cached or retired. With pages of
/// 4 KiB, that is at most a fifth of the budget.</para>
/// </remarks>
internal sealed unsafe class PageFramePool : IDisposable
{
    private const int FramesMin = 320;
    private const int ReserveFramesMin = 64;
    private const int ReserveFramesDivisor = 16;
    private const int PageTableRootBudgetDivisor = 128;

    private readonly ReaderRegistry _readers;
    private readonly PageTable _table;
    private readonly int _pageSizeBytes;
    private readonly long _framesMax;
    private readonly FrameSlabAllocator _slabs;
    private readonly Stack<long> _freeFrames = new();
    private readonly Queue<RetiredMemory> _retiredMemory = new();
    private readonly List<long> _pinnedFrames = [];
    private long _allocatedFrameCount;
    private long _pageTableFrameCount;

    public PageFramePool(ReaderRegistry readers, PageTable table, int pageSizeBytes, long budgetBytes)
    {
        _readers = readers;
        _table = table;
        _pageSizeBytes = pageSizeBytes;
        long frameCount = Math.Max(budgetBytes / pageSizeBytes, FramesMin);
        _framesMax = frameCount - frameCount / PageTableRootBudgetDivisor;
        FrameBudget = _framesMax - Math.Max(frameCount / ReserveFramesDivisor, ReserveFramesMin);
        _slabs = new FrameSlabAllocator(pageSizeBytes, _framesMax);
    }

    private readonly record struct RetiredMemory(long Frame, (long Leaf, long Branch) TableNodes, long Epoch);

    /// <summary>The number of frames, excluding the reserve.</summary>
    public long FrameBudget { get; }

    /// <summary>The number of frames in <see cref="FrameBudget"/> that are currently available for pages.</summary>
    public long PagesMax => FrameBudget - Volatile.Read(ref _pageTableFrameCount);

    /// <summary>The frames that are free or retired, excluding the reserve.</summary>
    public long FreeOrRetiredFrameCount => AvailableFrameCount + _retiredMemory.Count;

    /// <summary>The frames that can be taken now, excluding the reserve. Negative while the reserve is in use.</summary>
    public long AvailableFrameCount => _freeFrames.Count + FrameBudget - _allocatedFrameCount;

    /// <summary>The frames that were never used, excluding the reserve.</summary>
    public long NeverUsedFrameCount => FrameBudget - Volatile.Read(ref _allocatedFrameCount);

    /// <summary>Whether a frame that was used before can be taken.</summary>
    public bool HasFreedFrame => _freeFrames.Count > 0;

    /// <summary>Bytes of native memory in use.</summary>
    public long NativeMemoryBytes => _slabs.CommittedBytes + _table.RootBytes;

    /// <summary>Whether frames are in use that only the oldest access may take.</summary>
    public bool IsOldestAccessReserveInUse => -AvailableFrameCount > SharedReserveFrames;

    private long SharedReserveFrames => (_framesMax - FrameBudget - ReserveFramesMin) / 2;

    /// <summary>Whether an access may take a reserved frame although it is not the oldest, because retired frames wait for its end too.</summary>
    /// <remarks>Otherwise all preempted readers would have to finish one by one, in the order of their age.</remarks>
    public bool MayShareReserve(ReaderSlot readerSlot) => -AvailableFrameCount < SharedReserveFrames
        && _retiredMemory.TryPeek(out RetiredMemory oldest) && readerSlot.AccessEpoch <= oldest.Epoch;

    /// <summary>Takes an uninitialized frame, from the reserve if necessary. Returns false if there is none.</summary>
    public bool TryTake(out long frameAddress)
    {
        if (_freeFrames.TryPop(out frameAddress))
            return true;
        if (_allocatedFrameCount == _framesMax)
            return false;
        _allocatedFrameCount++;
        frameAddress = _slabs.AllocateFrame();
        return true;
    }

    /// <summary>Gives the page table enough memory for one more entry. The table keeps that memory. Returns false if there is no frame.</summary>
    public bool TryGrowPageTable()
    {
        while (!_table.HasFreeNodesForOneEntry)
        {
            if (!TryTake(out long frameAddress))
                return false;
            _pageTableFrameCount++;
            _table.AddNodeMemory((byte*)frameAddress, _pageSizeBytes);
        }
        return true;
    }

    /// <summary>Frees a frame that no reader can access.</summary>
    public void Free(long frameAddress) => _freeFrames.Push(frameAddress);

    /// <summary>Queues a frame and any page table nodes that were just unlinked, to be freed after the current accesses end.</summary>
    public void Retire(long frameAddress, (long Leaf, long Branch) tableNodes = default) =>
        _retiredMemory.Enqueue(new RetiredMemory(frameAddress, tableNodes, _readers.ReclamationEpoch));

    /// <summary>
    /// Frees retired memory that was unlinked before the oldest running access began. A frame that an idle reader has pinned stays retired.
    /// </summary>
    public void FreeRetired()
    {
        if (_retiredMemory.Count == 0)
            return;
        if (_retiredMemory.Peek().Epoch == _readers.ReclamationEpoch)
            _readers.AdvanceEpoch();
        long oldestEpoch = _readers.OldestAccessEpoch();
        if (_retiredMemory.Peek().Epoch >= oldestEpoch)
            return;
        _readers.ListPinnedFrames(_pinnedFrames);       // read this second: a reader publishes its held frame before it ends its access
        for (int i = _retiredMemory.Count; i > 0 && _retiredMemory.Peek().Epoch < oldestEpoch; i--)
        {
            RetiredMemory retired = _retiredMemory.Dequeue();
            if (retired.TableNodes.Leaf != 0)
                _table.ReturnNode(retired.TableNodes.Leaf);
            if (retired.TableNodes.Branch != 0)
                _table.ReturnNode(retired.TableNodes.Branch);
            if (_pinnedFrames.Contains(retired.Frame))
                Retire(retired.Frame);
            else
                Free(retired.Frame);
        }
    }

    public void Dispose()
    {
        _slabs.Dispose();
        _freeFrames.Clear();
        _allocatedFrameCount = 0;
    }
}
