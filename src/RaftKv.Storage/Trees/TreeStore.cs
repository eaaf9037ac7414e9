using System.Collections.Concurrent;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Copy-on-write B+trees in one file. One writer, any number of snapshot readers and a checkpoint can run concurrently.</summary>
internal sealed class TreeStore : IDisposable
{
    private readonly StoreWriteLock _writeLock = new();
    private readonly TransactionPageLists _pageLists = new();
    private readonly Checkpointer _checkpointer;
    private ConcurrentQueue<byte[]>? _poisonedPages = AppContext.TryGetSwitch("RaftKv.PoisonPages", out bool isOn) && isOn ? [] : null;
    private DirectoryLock? _directoryLock;
    private bool _checkpointsOnDispose;

    private TreeStore(IStorageDirectory directory, PageManager pageManager, MetaPage meta, List<uint> freeListPages)
    {
        Directory = directory;
        PageManager = pageManager;
        Writer = new TreeWriter(PageSizeBytes);
        Shrinker = new TreeFileShrinker(pageManager, Writer.Path);
        _checkpointer = new Checkpointer(pageManager, _writeLock, Shrinker, meta, freeListPages);
    }

    /// <summary>The directory of the file. The caller that opened the store owns it.</summary>
    public IStorageDirectory Directory { get; }

    /// <summary>Held by the hash that uses its temporary file in <see cref="Directory"/>.</summary>
    public Lock HashFileLock { get; } = new();

    public PageManager PageManager { get; }

    public PageFile File => PageManager.File;

    public TreePageCache Cache => PageManager.Cache;

    public PageFreeList FreeList => PageManager.FreeList;

    public FileSpaceAllocator SpaceAllocator => PageManager.SpaceAllocator;

    public int PageSizeBytes => PageManager.PageSizeBytes;

    public CommittedTreeState CurrentState => PageManager.CurrentState;

    /// <inheritdoc cref="Checkpointer.LastCheckpoint"/>
    public MetaPage LastCheckpoint => _checkpointer.LastCheckpoint;

    /// <inheritdoc cref="Checkpointer.PendingReplayCost"/>
    public CrashReplayCost PendingReplayCost => _checkpointer.PendingReplayCost;

    public TreeWriter Writer { get; }

    public StoreWriteLock WriteLock => _writeLock;

    public TreeFileShrinker Shrinker { get; }

    /// <summary>Opens the store of a directory, making an empty one when there is none.</summary>
    public static TreeStore Open(IStorageDirectory directory, string name, int pageSizeBytes, long cacheBytes, long reserveBytes = 0,
        bool writesInBackground = false)
    {
        if (!directory.Exists(name))
            StoreFileMetaPages.CreateEmptyStoreFile(directory, name, pageSizeBytes);
        return OpenExisting(directory, name, cacheBytes, reserveBytes, writesInBackground);
    }

    /// <summary>Opens an existing store.</summary>
    public static TreeStore OpenExisting(IStorageDirectory directory, string name, long cacheBytes, long reserveBytes = 0,
        bool writesInBackground = false)
    {
        IStorageFile file = directory.Open(name);
        try
        {
            MetaPage meta = StoreFileMetaPages.ReadNewestValidMeta(file);
            var pageFile = new PageFile(file, meta.PageSizeBytes);
            var freeListPages = new List<uint>();
            PageBitmap freePages = FreeListCodec.Read(pageFile, meta, freeListPages);
            return new TreeStore(
                directory, new PageManager(pageFile, meta, freePages, cacheBytes, reserveBytes, writesInBackground), meta, freeListPages);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Begins a read of the current root. <see cref="EndRead"/> ends it.</summary>
    public PageReader BeginRead(out CommittedTreeState state)
    {
        ReaderSlot slot = RegisterReader(out state);
        return EnsureOpen(CreateReader(slot));
    }

    /// <summary>
    /// Like <see cref="BeginRead"/>, for a single lookup. The reader belongs to the slot and is reused, so it must not escape the call.
    /// </summary>
    public PageReader BeginSingleLookup(out CommittedTreeState state)
    {
        ReaderSlot slot = RegisterReader(out state);
        PageReader reader = slot.LookupReader ??= CreateReader(slot);
        reader.ResetForNewOwner();
        return EnsureOpen(reader);
    }

    /// <summary>For tests: makes readers use <see cref="PoisoningPageCopies"/>. Call it before the first read.</summary>
    public void PoisonUnpinnedPages() => _poisonedPages ??= [];

    private PageReader CreateReader(ReaderSlot slot) =>
        new(Cache, PageManager.Readers, slot, _poisonedPages is null ? null : new PoisoningPageCopies(PageSizeBytes, _poisonedPages));

    private ReaderSlot RegisterReader(out CommittedTreeState state)
    {
        ObjectDisposedException.ThrowIf(PageManager.IsClosed, this);
        ReaderSlot slot = PageManager.Readers.AcquireSlot();
        do
        {
            state = CurrentState;
            Interlocked.Exchange(ref slot.SnapshotTransactionId, state.TransactionId);
        }
        while (!ReferenceEquals(state, CurrentState));
        return slot;
    }

    private PageReader EnsureOpen(PageReader reader)
    {
        if (!PageManager.IsClosed)
            return reader;
        EndRead(reader);    // Dispose may have left freeing the memory to this reader
        throw new ObjectDisposedException(GetType().FullName);
    }

    public void EndRead(PageReader reader)
    {
        reader.ReleaseSlot();
        if (PageManager.IsClosed)
            FreeMemoryIfNoReaders();
    }

    /// <summary>Begins a read with a consistent root, set of free pages and set of free list pages. A page in none of them has leaked.</summary>
    public PageReader BeginIntegrityCheckRead(out CommittedTreeState state, out PageBitmap freePages, out IReadOnlyList<uint> freeListPages)
    {
        _checkpointer.SuspendWritesAndCheckpoints();
        try
        {
            freePages = FreeList.GetFreePagesForCheckpoint();
            freeListPages = [.. _checkpointer.FreeListPages];
            PageReader reader = BeginRead(out state);
            // Register as older than the root. The check verifies copies of pages, so it needs checksums that a checkpoint of this root would
            // discard.
            Interlocked.Exchange(ref reader.Slot.SnapshotTransactionId, state.TransactionId - 1);
            return reader;
        }
        finally
        {
            _checkpointer.ResumeWritesAndCheckpoints();
        }
    }

    /// <summary>Pins the last durable checkpoint, so that none of its pages is overwritten until <see cref="EndRead"/>.</summary>
    public PageReader BeginBackup(out MetaPage meta)
    {
        _checkpointer.SuspendWritesAndCheckpoints();
        try
        {
            ObjectDisposedException.ThrowIf(PageManager.IsClosed, this);
            meta = LastCheckpoint;
            ReaderSlot slot = PageManager.Readers.AcquireSlot();
            Interlocked.Exchange(ref slot.SnapshotTransactionId, meta.TransactionId);
            return CreateReader(slot);
        }
        finally
        {
            _checkpointer.ResumeWritesAndCheckpoints();
        }
    }

    /// <summary>Runs a function while no transaction or checkpoint runs.</summary>
    public T RunSuspended<T>(Func<T> function)
    {
        _checkpointer.SuspendWritesAndCheckpoints();
        try
        {
            return function();
        }
        finally
        {
            _checkpointer.ResumeWritesAndCheckpoints();
        }
    }

    /// <summary>Begins the one write transaction, waiting for the one before to end.</summary>
    public TreeTransaction BeginWrite()
    {
        _writeLock.WaitForApplication();
        _writeLock.Enter();
        try
        {
            PageManager.PrepareTransaction();
            _pageLists.Clear();
            return new TreeTransaction(PageManager, CurrentState, _pageLists);
        }
        catch
        {
            _writeLock.Leave();
            throw;
        }
    }

    /// <summary>Call this with a new write transaction that a public method returns. It matters only after <see cref="Guard"/>.</summary>
    public T HandToApplication<T>(T transaction)
    {
        if (_checkpointsOnDispose)
            _writeLock.MarkHeldByApplication();
        return transaction;
    }

    /// <inheritdoc cref="FileSpaceAllocator.TryPreallocateHeadroom"/>
    public bool TryPreallocateHeadroom()
    {
        _writeLock.WaitForApplication();
        _writeLock.Enter();
        try
        {
            PageManager.ThrowIfUnusable();
            return SpaceAllocator.TryPreallocateHeadroom();
        }
        finally
        {
            _writeLock.Leave();
        }
    }

    /// <summary>Makes the transaction visible to new readers. It becomes durable with the next checkpoint.</summary>
    /// <exception cref="InvalidOperationException">One of its changes failed. Nothing was committed; roll it back.</exception>
    /// <exception cref="StorageException">The fragments of freed values could not be removed. Nothing was committed; roll it back.</exception>
    public void Commit(TreeTransaction transaction)
    {
        transaction.ThrowIfChangeFailed();
        Writer.ValueWriter.RemoveFreedFragments(transaction);
        if (PageManager.CheckpointingTransactionId != 0)
        {
            PageManager.WriterPageReader.Pin();
            Cache.PendingChecksums.FillChildChecksums(transaction.BranchesNeedingChecksums);
        }
        PageManager.Publish(new CommittedTreeState(transaction.Id, transaction.Trees, transaction.MetaFields));
        FreeList.AddFreedPages(transaction.Id, transaction.FreedVolatilePages, inCheckpoint: false);
        FreeList.AddShortLivedPages(
            transaction.Id, transaction.FreedShortLivedPages, transaction.OldestShortLivedPageTransactionId, inCheckpoint: false);
        FreeList.AddShortLivedPages(
            transaction.Id, transaction.FreedShortLivedDurablePages, transaction.OldestShortLivedPageTransactionId, inCheckpoint: true);
        FreeList.AddFreedPages(transaction.Id, transaction.FreedDurablePages, inCheckpoint: true);
        _checkpointer.OnCommit(transaction);
        Shrinker.OnCommit(transaction);
        PageManager.WriterPageReader.Unpin();
        _writeLock.Leave();
    }

    /// <summary>Discards the transaction's changes.</summary>
    public void Rollback(TreeTransaction transaction)
    {
        PageManager.WriterPageReader.Unpin();
        PageManager.Spiller.WaitForWrites();
        Cache.Discard(transaction.CreatedPages);
        foreach (uint page in transaction.CreatedPages)
            FreeList.ReturnUnpublishedPage(page);
        _writeLock.Leave();
    }

    /// <inheritdoc cref="Checkpointer.Checkpoint"/>
    public void Checkpoint() => _checkpointer.Checkpoint();

    /// <inheritdoc cref="Checkpointer.ThrottleWriter"/>
    public void ThrottleWriter(long checkpointThresholdBytes) => _checkpointer.ThrottleWriter(checkpointThresholdBytes);

    /// <inheritdoc cref="StoreWriteLock.YieldToWaiter"/>
    public void YieldToWriteLockWaiter() => _writeLock.YieldToWaiter();

    /// <summary>For a store that an application opens: makes <see cref="Dispose"/> take a checkpoint, and then release a lock.</summary>
    public void Guard(DirectoryLock? directoryLock) => (_directoryLock, _checkpointsOnDispose) = (directoryLock, true);

    /// <summary>Closes the store, with a checkpoint only after <see cref="Guard"/>. The memory is freed when the last reader ends.</summary>
    public void Dispose()
    {
        using DirectoryLock? directoryLock = _directoryLock;
        try
        {
            if (Interlocked.Exchange(ref _checkpointsOnDispose, false) && RunSuspended(HasChangesToSave))
                Checkpoint();
        }
        finally
        {
            Close();
        }
    }

    // A failed flush is never retried.
    private bool HasChangesToSave() =>
        PageManager.FailureReason is null && CurrentState.TransactionId != PageManager.DurableTransactionId && !File.HasFailed();

    private void Close()
    {
        _checkpointer.SuspendWritesAndCheckpoints();
        if (!PageManager.IsClosed)
        {
            PageManager.Dispose();
            _checkpointer.Dispose();
            Writer.Dispose();
        }
        _checkpointer.ResumeWritesAndCheckpoints();
        // Either a reader that ends now sees that the store is closed, or this thread sees that the reader ended. The process-wide barrier saves the
        // readers a fence.
        Interlocked.MemoryBarrierProcessWide();
        FreeMemoryIfNoReaders();
    }

    private void FreeMemoryIfNoReaders()
    {
        if (PageManager.Readers.CountTakenSlots() > 0)
            return;
        Cache.Dispose();
        File.Dispose();
    }
}
