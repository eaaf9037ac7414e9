using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Makes committed roots durable, one checkpoint at a time and concurrently with the writer. It then releases the space that the checkpoint freed.
/// </summary>
/// <remarks>
/// Published pages never change, so a checkpoint is just another reader, which writes the dirty pages under its root. After a failed flush the disk's
/// state is unknown, so the store rejects writes and checkpoints until it is reopened.
/// </remarks>
internal sealed class Checkpointer(PageManager store, StoreWriteLock writeLock, TreeShrinker shrinker, MetaPage meta, List<uint> freeListPages)
    : IDisposable
{
    // Work that blocks the writer is split into slices of well under a millisecond. A waiting writer runs between slices.
    private const long BytesTruncatedPerSlice = 1 << 20;
    private const int LeavesPrunedPerSlice = 512;

    // While the store is being written to, the file is truncated only if the excess is more than 1/TruncateThresholdDivisor of the size to keep.
    private const int TruncateThresholdDivisor = 8;

    private const int ThrottleMillisecondsMax = 20;

    private readonly SemaphoreSlim _checkpointLock = new(1, 1);
    private readonly TreeCheckpointWriter _checkpointWriter =
        new(store.File, store.Cache, new PageReader(store.Cache, store.Readers, store.Readers.Acquire()));
    private MetaPage _meta = meta;
    private List<uint> _freeListPages = freeListPages;
    private ReplayCost _costInCheckpoint;      // the replay work that the running checkpoint will save
    private long _pagesReplaced;           // since the newest checkpoint
    private long _replacedInCheckpoint;    // the pages replaced before the running checkpoint began
    private long _bytesToThrottle;

    /// <summary>The newest durable checkpoint.</summary>
    public MetaPage LastCheckpoint => Volatile.Read(ref _meta);

    /// <summary>The work that recovery would have to replay after a crash.</summary>
    public ReplayCost PendingReplayCost { get; private set; }

    /// <summary>The pages that hold the free list of the newest durable checkpoint.</summary>
    public IReadOnlyList<uint> FreeListPages => _freeListPages;

    /// <summary>Waits for the running checkpoint and the writer, and blocks both until <see cref="Resume"/>.</summary>
    public void Suspend()
    {
        _checkpointLock.Wait();
        writeLock.Enter();
    }

    public void Resume()
    {
        writeLock.Leave();
        _checkpointLock.Release();
    }

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void OnCommit(TreeTransaction transaction)
    {
        PendingReplayCost += transaction.Cost;
        _pagesReplaced += transaction.CheckpointedPagesTouched;
        _bytesToThrottle += transaction.Cost.InBytes(store.PageSizeBytes);
    }

    /// <summary>
    /// Throttles a writer that outpaces the running checkpoint. If the writes since the checkpoint began would take long to replay, batches are
    /// limited to <paramref name="bytesMax"/> per second until the checkpoint finishes. Do not call it inside a transaction.
    /// </summary>
    /// <param name="bytesMax">
    /// The size at which a checkpoint is due, as <see cref="ReplayCost.InBytes"/>. Throttling starts at 1.5 times this size, or overwrites would be
    /// throttled most of the time.
    /// </param>
    public void Throttle(long bytesMax)
    {
        bool isBehind = store.CheckpointingTransaction != 0
            && (PendingReplayCost - _costInCheckpoint).InBytes(store.PageSizeBytes) > bytesMax + bytesMax / 2;
        long milliseconds = isBehind ? Math.Min(_bytesToThrottle * 1000 / bytesMax, ThrottleMillisecondsMax) : 0;
        if (isBehind && milliseconds == 0)
            return;
        _bytesToThrottle = 0;
        if (milliseconds > 0 && _checkpointLock.Wait((int)milliseconds))
            _checkpointLock.Release();
    }

    /// <summary>Makes everything published so far durable.</summary>
    public void Checkpoint()
    {
        _checkpointLock.Wait();
        try
        {
            if (store.Failure is null && !store.IsClosed && store.Current.Transaction == store.DurableTransaction)
            {
                ReleaseSpace(isUnderLoad: false);    // readers may have blocked this at the last checkpoint
                return;
            }
            CheckpointInput input = CaptureInput();
            try
            {
                WriteOrReturnPages(input);
                Complete(input);
            }
            catch (Exception exception) when (exception is not (StorageFullException or StorageBusyException))
            {
                store.Failure = exception.Message;
                throw;
            }
        }
        finally
        {
            store.CheckpointingTransaction = 0;
            _checkpointLock.Release();
        }
    }

    public void Dispose() => _checkpointWriter.Dispose();

    // Captures the root and its free pages between two transactions, and allocates the pages for the new free list.
    private CheckpointInput CaptureInput()
    {
        writeLock.Enter();
        try
        {
            store.ThrowIfUnusable();
            PageBitmap free = store.FreeList.GetFreePagesForCheckpoint();
            foreach (uint page in _freeListPages)
                free.Set(page);
            // Allocating a page can split a run of the free list, which adds at most two five-byte numbers.
            int capacity = store.PageSizeBytes - FreeListCodec.HeaderBytes;
            int listBytes = FreeListCodec.Encode(free).Length;
            int count = (listBytes + 10 + capacity - 11) / (capacity - 10);
            store.Space.EnsureSpace((uint)count, fromReserve: true);
            var pages = new List<uint>(count);
            while (pages.Count < count)
            {
                uint page = store.FreeList.Take();
                pages.Add(page);
                if (page < free.PageCount)
                    free.Clear(page);
            }
            free.Grow(store.FreeList.PageCount);
            store.LatestCheckpointTransaction = store.Current.Transaction;
            store.CheckpointingTransaction = store.LatestCheckpointTransaction;
            _costInCheckpoint = PendingReplayCost;
            _replacedInCheckpoint = _pagesReplaced;
            store.Cache.Dirty.AssignToCheckpoint();
            return new CheckpointInput(
                store.Current, free, pages, store.FreeList.PageCount, store.Spiller.TakeWrittenRanges(), store.Spiller.BatchesStarted);
        }
        finally
        {
            writeLock.Leave();
        }
    }

    private void WriteOrReturnPages(CheckpointInput input)
    {
        try
        {
            Write(input);
        }
        catch (StorageException exception) when (exception is StorageFullException or StorageBusyException)
        {
            ReturnPages(input.FreeListPages);
            throw;
        }
    }

    private void Write(CheckpointInput input)
    {
        store.Spiller.WaitFor(input.LastBackgroundBatch);     // avoids writing the same pages twice; also see PageSpiller.WriteBackRuns
        Volatile.Write(ref _meta, _checkpointWriter.Write(input, _meta.Sequence + 1));
    }

    private void Complete(CheckpointInput input)
    {
        writeLock.RunInSlices(() => MarkDurable(input));
        writeLock.RunInSlices(() => store.Cache.Dirty.PruneCheckpointedPages(PageManager.PagesReclaimedPerSlice));
        uint[] roots = [.. input.State.Trees.Select(tree => tree.Root.Page)];
        uint leaf = 0;
        writeLock.RunInSlices(() => store.Cache.Checksums.Prune(
            ref leaf, LeavesPrunedPerSlice, store.Readers.OldestSnapshot(input.State.Transaction) >= input.State.Transaction, roots));
        ReleaseSpace(isUnderLoad: store.Current.Transaction > input.State.Transaction);
    }

    private void ReleaseSpace(bool isUnderLoad)
    {
        writeLock.RunInSlices(store.Reclaim);
        writeLock.RunInSlices(TrimTail);
        // No durable root reaches the free pages at the end, so the file can be truncated. Under load, keep a small excess. Otherwise the next puts
        // would grow the file again, and the writer would wait for the device both times.
        writeLock.RunInSlices(
            () => store.File.AllocatedPages > store.Space.PagesToKeep + (isUnderLoad ? store.Space.PagesToKeep / TruncateThresholdDivisor : 0)
            && store.File.TruncateToward(store.Space.PagesToKeep, BytesTruncatedPerSlice));
    }

    private bool MarkDurable(CheckpointInput input)
    {
        store.DurableTransaction = input.State.Transaction;
        shrinker.OnCheckpoint(_replacedInCheckpoint, _costInCheckpoint.Bytes);
        _pagesReplaced -= _replacedInCheckpoint;
        PendingReplayCost -= _costInCheckpoint;
        _costInCheckpoint = default;
        // The old free list's pages wait for one more checkpoint, because a backup may be reading the checkpoint that they belong to.
        store.FreeList.AddFreed(input.State.Transaction + 1, _freeListPages, inCheckpoint: true);
        _freeListPages = input.FreeListPages;
        return false;
    }

    private bool TrimTail()
    {
        store.FreeList.TrimTail();
        return false;
    }

    private void ReturnPages(List<uint> pages)
    {
        writeLock.Enter();
        try
        {
            foreach (uint page in pages)
                store.FreeList.Return(page);
        }
        finally
        {
            writeLock.Leave();
        }
    }
}
