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

    private readonly Func<uint, bool> _isBeingWritten;
    private readonly List<uint> _released = [];
    private readonly List<uint> _evictable = [];
    private TreeState _current;
    private volatile bool _closed;

    public PageManager(PageFile file, MetaPage meta, PageBitmap free, long cacheBytes, long reserveBytes, bool writesInBackground)
    {
        File = file;
        PageSizeBytes = file.PageSizeBytes;
        Cache = new TreePageCache(file, Readers, cacheBytes);
        FreeList = new PageFreeList(file.FirstPage, free);
        Space = new FileSpaceAllocator(file, FreeList, reserveBytes);
        if (reserveBytes > 0)
            FreeList.TrimTail();     // the file may have been truncated, so trailing free pages may have no space
        DurableTransaction = LatestCheckpointTransaction = meta.Transaction;
        _current = new TreeState(meta.Transaction, meta.Trees, meta.MetaFields);
        WriterPageReader = new PageReader(Cache, Readers, Readers.Acquire());
        Spiller = new PageSpiller(file, Cache, writesInBackground ? new BackgroundPageWriter(file, Cache) : null);
        _isBeingWritten = Spiller.IsWriting;
    }

    public ReaderRegistry Readers { get; } = new();

    public PageSpiller Spiller { get; }

    public PageFile File { get; }

    public TreePageCache Cache { get; }

    public PageFreeList FreeList { get; }

    public FileSpaceAllocator Space { get; }

    public int PageSizeBytes { get; }

    public PageReader WriterPageReader { get; }

    /// <summary>The transaction of the newest checkpoint, durable or running. No checkpoint contains pages created later.</summary>
    public long LatestCheckpointTransaction { get; set; }

    /// <summary>Transaction of the newest durable checkpoint.</summary>
    public long DurableTransaction { get; set; }

    /// <summary>Transaction of the checkpoint that is being written; 0 while none is.</summary>
    public long CheckpointingTransaction
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The failure that left the file in an unknown state, or null.</summary>
    public string? Failure { get; set; }

    public bool IsClosed => _closed;

    /// <summary>
    /// The newest snapshot that any long-running reader uses, or <see cref="ReaderSlot.Idle"/>. Writer only; updated when a transaction begins.
    /// </summary>
    public long LongReaderSnapshot { get; private set; }

    public TreeState Current => Volatile.Read(ref _current);

    /// <summary>Notes a leaf that was filled sequentially and is unlikely to change. Writer only.</summary>
    public void MarkFull(uint leaf) => Spiller.AddFullPage(leaf);

    /// <summary>Spills pages to the file if too many are dirty. Writer only, between two changes.</summary>
    public void SpillIfNeeded() => Spiller.SpillIfNeeded(CheckpointingTransaction);

    /// <summary>Reclaims pages and grows the file before a transaction begins.</summary>
    public void PrepareTransaction()
    {
        ThrowIfUnusable();
        Reclaim();
        LongReaderSnapshot = Readers.NewestSnapshotUpTo(_current.Transaction - PageFreeList.LongReaderAgeTransactions);
        Spiller.GrowInBackground(Space.GrowthTarget);
        Spiller.WriteBackOverflowPages(CheckpointingTransaction);
    }

    /// <summary>Makes new roots visible to readers that begin later.</summary>
    public void Publish(TreeState state) => Volatile.Write(ref _current, state);

    /// <summary>Frees some pages that no reader or checkpoint can reach. Returns true if more may remain.</summary>
    public bool Reclaim()
    {
        _released.Clear();
        _evictable.Clear();
        long oldest = Readers.OldestSnapshot(_current.Transaction);
        FreeList.ReclaimShortLivedPages(_current.Transaction, DurableTransaction, Readers, _isBeingWritten, _released);
        bool hasMore = FreeList.Reclaim(oldest, DurableTransaction, PagesReclaimedPerSlice, _isBeingWritten, _released, _evictable);
        if (_evictable.Count > 0)
            Cache.Unload(_evictable);
        if (_released.Count > 0)
            Cache.Discard(_released);
        return hasMore;
    }

    public void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_closed, this);
        if (Failure is not null)
            throw new StorageFailedException($"{File.Name}: the state of the file is unknown after an earlier failure; reopen it: {Failure}");
    }

    /// <summary>Stops all writing. The cache and the file stay open for the remaining readers.</summary>
    public void Dispose()
    {
        _closed = true;
        ReaderRegistry.Release(WriterPageReader.Slot);
        Spiller.Dispose();
    }
}
