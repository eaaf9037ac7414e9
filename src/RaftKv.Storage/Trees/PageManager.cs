using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// The state that a store's transactions and checkpoints share: the file, cache, free space, and the published and durable roots. Changing it
/// requires the <see cref="StoreWriteLock"/>.
/// </summary>
internal sealed class PageManager : IDisposable
{
    /// <summary>The pages to reclaim in one slice, which blocks the writer for well under a millisecond.</summary>
    public const int PagesReclaimedPerSlice = 4096;

    private readonly Func<uint, bool> _isPageBeingWritten;
    private readonly List<uint> _releasedPages = [];
    private readonly List<uint> _evictablePages = [];
    private CommittedTreeState _currentState;
    private volatile bool _closed;

    public PageManager(PageFile file, MetaPage meta, PageBitmap freePages, long cacheBytes, long reserveBytes, bool writesInBackground)
    {
        File = file;
        PageSizeBytes = file.PageSizeBytes;
        Cache = new TreePageCache(file, Readers, cacheBytes);
        FreeList = new PageFreeList(file.FirstDataPageNumber, freePages);
        SpaceAllocator = new FileSpaceAllocator(file, FreeList, reserveBytes);
        if (reserveBytes > 0)
            FreeList.TrimTrailingFreePages();     // the file may have been truncated, so trailing free pages may have no space
        DurableTransactionId = LatestCheckpointTransactionId = meta.TransactionId;
        _currentState = new CommittedTreeState(meta.TransactionId, meta.Trees, meta.MetaFields);
        WriterPageReader = new PageReader(Cache, Readers, Readers.AcquireSlot()) { ChangesPages = true };
        Spiller = new DirtyPageSpiller(file, Cache, writesInBackground ? new BackgroundPageWriter(file, Cache) : null);
        _isPageBeingWritten = Spiller.IsWriting;
    }

    public ReaderRegistry Readers { get; } = new();

    public DirtyPageSpiller Spiller { get; }

    public PageFile File { get; }

    public TreePageCache Cache { get; }

    public PageFreeList FreeList { get; }

    public FileSpaceAllocator SpaceAllocator { get; }

    public int PageSizeBytes { get; }

    public PageReader WriterPageReader { get; }

    /// <summary>The transaction of the newest checkpoint, durable or running. No checkpoint contains pages created later.</summary>
    public long LatestCheckpointTransactionId { get; set; }

    /// <summary>Transaction of the newest durable checkpoint.</summary>
    public long DurableTransactionId { get; set; }

    /// <summary>Transaction of the checkpoint that is being written; 0 while none is.</summary>
    public long CheckpointingTransactionId
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The failure that left the file in an unknown state, or null.</summary>
    public string? FailureReason { get; set; }

    public bool IsClosed => _closed;

    /// <summary>
    /// The newest snapshot that any long-running reader uses, or <see cref="ReaderSlot.IdleSentinel"/>. Writer only; updated when a transaction
    /// begins.
    /// </summary>
    public long NewestLongReaderSnapshotId { get; private set; }

    public CommittedTreeState CurrentState => Volatile.Read(ref _currentState);

    /// <summary>Notes a leaf that was filled sequentially and is unlikely to change. Writer only.</summary>
    public void MarkLeafFull(uint leafPageNumber) => Spiller.QueueFilledPage(leafPageNumber);

    /// <summary>Spills pages to the file if too many are dirty. Writer only, between two changes.</summary>
    public void SpillIfNeeded() => Spiller.SpillIfNeeded(CheckpointingTransactionId);

    /// <summary>Reclaims pages and grows the file before a transaction begins.</summary>
    public void PrepareTransaction()
    {
        ThrowIfUnusable();
        ReclaimFreedPages();
        NewestLongReaderSnapshotId = Readers.NewestSnapshotUpTo(_currentState.TransactionId - PageFreeList.LongReaderAgeTransactions);
        Spiller.GrowFileInBackground(SpaceAllocator.GrowthTargetPageCount);
        Spiller.WriteBackOverflowPages(CheckpointingTransactionId);
    }

    /// <summary>Makes new roots visible to readers that begin later.</summary>
    public void Publish(CommittedTreeState state) => Volatile.Write(ref _currentState, state);

    /// <summary>Frees some pages that no reader or checkpoint can reach. Returns true if more may remain.</summary>
    public bool ReclaimFreedPages()
    {
        _releasedPages.Clear();
        _evictablePages.Clear();
        long oldestSnapshot = Readers.OldestSnapshot(_currentState.TransactionId);
        FreeList.ReclaimShortLivedPages(_currentState.TransactionId, DurableTransactionId, Readers, _isPageBeingWritten, _releasedPages);
        bool hasMore = FreeList.ReclaimUnreachablePages(
            oldestSnapshot, DurableTransactionId, PagesReclaimedPerSlice, _isPageBeingWritten, _releasedPages, _evictablePages);
        if (_evictablePages.Count > 0)
            Cache.EvictUnreachablePages(_evictablePages);
        if (_releasedPages.Count > 0)
            Cache.Discard(_releasedPages);
        return hasMore;
    }

    public void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_closed, this);
        if (FailureReason is not null)
            throw new StorageFailedException($"{File.Name}: the state of the file is unknown after an earlier failure; reopen it: {FailureReason}");
    }

    /// <summary>Stops all writing. The cache and the file stay open for the remaining readers.</summary>
    public void Dispose()
    {
        _closed = true;
        ReaderRegistry.ReleaseSlot(WriterPageReader.Slot);
        Spiller.Dispose();
    }
}
