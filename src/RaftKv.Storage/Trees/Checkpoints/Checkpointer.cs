using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Makes committed roots durable, one checkpoint at a time and concurrently with the writer. It then releases the space that the checkpoint freed.
/// </summary>
/// <remarks>
/// Published pages never change, so a checkpoint is just another reader, which writes the dirty pages under its root. After a failed flush the disk's
/// state is unknown, so the store rejects writes and checkpoints until it is reopened.
/// </remarks>
internal sealed class Checkpointer(
    PageManager pageManager, StoreWriteLock writeLock, TreeFileShrinker shrinker, MetaPage meta, List<uint> freeListPages)
    : IDisposable
{
    // Work that blocks the writer is split into slices of well under a millisecond. A waiting writer runs between slices.
    private const long BytesTruncatedPerSlice = 1 << 20;

    // While the store is being written to, the file is truncated only if the excess is more than 1/TruncateThresholdDivisor of the size to keep.
    private const int TruncateThresholdDivisor = 8;

    private const int ThrottleMillisecondsMax = 20;

    private readonly BinarySemaphore _checkpointLock = new();
    private readonly TreeCheckpointWriter _checkpointWriter =
        new(pageManager.File, pageManager.Cache,
            new PageReader(pageManager.Cache, pageManager.Readers, pageManager.Readers.AcquireSlot()) { ChangesPages = true });
    private MetaPage _lastCheckpoint = meta;
    private List<uint> _freeListPages = freeListPages;
    private CrashReplayCost _replayCostInCheckpoint;      // the replay work that the running checkpoint will save
    private long _pagesReplacedSinceCheckpoint;           // since the newest checkpoint
    private long _pagesReplacedBeforeCheckpoint;    // the pages replaced before the running checkpoint began
    private long _bytesToThrottle;

    /// <summary>The newest durable checkpoint.</summary>
    public MetaPage LastCheckpoint => Volatile.Read(ref _lastCheckpoint);

    /// <summary>The work that recovery would have to replay after a crash.</summary>
    public CrashReplayCost PendingReplayCost { get; private set; }

    /// <summary>The pages that hold the free list of the newest durable checkpoint.</summary>
    public IReadOnlyList<uint> FreeListPages => _freeListPages;

    /// <summary>Waits for the running checkpoint and the writer, and blocks both until <see cref="ResumeWritesAndCheckpoints"/>.</summary>
    public void SuspendWritesAndCheckpoints()
    {
        writeLock.WaitForApplication();
        _checkpointLock.Wait();
        writeLock.Enter();
    }

    public void ResumeWritesAndCheckpoints()
    {
        writeLock.Leave();
        _checkpointLock.Release();
    }

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void OnCommit(TreeTransaction transaction)
    {
        PendingReplayCost += transaction.ReplayCost;
        _pagesReplacedSinceCheckpoint += transaction.CheckpointedPagesTouched;
        _bytesToThrottle += transaction.ReplayCost.ToEquivalentPutBytes(pageManager.PageSizeBytes);
    }

    /// <summary>
    /// Throttles a writer that outpaces the running checkpoint. If the writes since the checkpoint began would take long to replay, batches are
    /// limited to <paramref name="checkpointThresholdBytes"/> per second until the checkpoint finishes. Do not call it inside a transaction.
    /// </summary>
    /// <param name="checkpointThresholdBytes">
    /// The size at which a checkpoint is due, as <see cref="CrashReplayCost.ToEquivalentPutBytes"/>. Throttling starts at 1.5 times this size, or
    /// overwrites would be throttled most of the time.
    /// </param>
    public void ThrottleWriter(long checkpointThresholdBytes)
    {
        bool isCheckpointLagging = pageManager.CheckpointingTransactionId != 0
            && (PendingReplayCost - _replayCostInCheckpoint)
                .ToEquivalentPutBytes(pageManager.PageSizeBytes) > checkpointThresholdBytes + checkpointThresholdBytes / 2;
        long delayMilliseconds = isCheckpointLagging ? Math.Min(_bytesToThrottle * 1000 / checkpointThresholdBytes, ThrottleMillisecondsMax) : 0;
        if (isCheckpointLagging && delayMilliseconds == 0)
            return;
        _bytesToThrottle = 0;
        if (delayMilliseconds > 0)
            _checkpointLock.WaitForRelease((int)delayMilliseconds);
    }

    /// <summary>Makes everything published so far durable.</summary>
    public void Checkpoint()
    {
        writeLock.WaitForApplication();
        _checkpointLock.Wait();
        try
        {
            if (pageManager.FailureReason is null && !pageManager.IsClosed
                && pageManager.CurrentState.TransactionId == pageManager.DurableTransactionId)
            {
                ReleaseSpace(isUnderLoad: false);    // readers may have blocked this at the last checkpoint
                return;
            }
            CheckpointInput input = CaptureInput();
            try
            {
                WriteOrFreePagesOnFailure(input);
                Complete(input);
            }
            catch (Exception exception) when (exception is not (StorageFullException or StorageBusyException))
            {
                pageManager.FailureReason = exception.Message;
                throw;
            }
        }
        finally
        {
            pageManager.CheckpointingTransactionId = 0;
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
            pageManager.ThrowIfUnusable();
            PageBitmap freePages = pageManager.FreeList.GetFreePagesForCheckpoint();
            foreach (uint page in _freeListPages)
                freePages.Set(page);
            // Allocating a page can split a run of the free list, which adds at most two five-byte numbers.
            int payloadBytesPerPage = pageManager.PageSizeBytes - FreeListCodec.HeaderBytes;
            int freeListBytes = FreeListCodec.Encode(freePages).Length;
            int freeListPageCount = (freeListBytes + 10 + payloadBytesPerPage - 11) / (payloadBytesPerPage - 10);
            pageManager.SpaceAllocator.EnsureSpace((uint)freeListPageCount, mayUseReserve: true);
            var newFreeListPages = new List<uint>(freeListPageCount);
            while (newFreeListPages.Count < freeListPageCount)
            {
                uint page = pageManager.FreeList.TakePage();
                newFreeListPages.Add(page);
                if (page < freePages.PageCount)
                    freePages.Clear(page);
            }
            freePages.Grow(pageManager.FreeList.PageCount);
            pageManager.LatestCheckpointTransactionId = pageManager.CurrentState.TransactionId;
            pageManager.CheckpointingTransactionId = pageManager.LatestCheckpointTransactionId;
            _replayCostInCheckpoint = PendingReplayCost;
            _pagesReplacedBeforeCheckpoint = _pagesReplacedSinceCheckpoint;
            pageManager.Cache.DirtyPages.AssignToCheckpoint();
            return new CheckpointInput(
                pageManager.CurrentState, freePages, newFreeListPages, pageManager.FreeList.PageCount, pageManager.Spiller.TakeWrittenRanges(),
                pageManager.Spiller.BatchesStarted);
        }
        finally
        {
            writeLock.Leave();
        }
    }

    private void WriteOrFreePagesOnFailure(CheckpointInput input)
    {
        try
        {
            Write(input);
        }
        catch (StorageException exception) when (exception is StorageFullException or StorageBusyException)
        {
            ReturnPagesToFreeList(input.FreeListPages);
            throw;
        }
    }

    private void Write(CheckpointInput input)
    {
        pageManager.Spiller.WaitForBatch(input.LastBackgroundBatch);     // avoids writing the same pages twice
        Volatile.Write(ref _lastCheckpoint, _checkpointWriter.Write(input, _lastCheckpoint.CheckpointSequence + 1));
    }

    private void Complete(CheckpointInput input)
    {
        writeLock.RunInSlices(() => MarkDurable(input));
        writeLock.RunInSlices(() => pageManager.Cache.DirtyPages.PruneCheckpointedPages(PageManager.PagesReclaimedPerSlice));
        int shardIndex = 0;
        writeLock.RunInSlices(() => pageManager.Cache.PendingChecksums.PruneUnneededChecksums(
            ref shardIndex, pageManager.CurrentState.TransactionId, pageManager.CurrentState.Trees, pageManager.Readers.ListSnapshots()));
        ReleaseSpace(isUnderLoad: pageManager.CurrentState.TransactionId > input.State.TransactionId);
    }

    private void ReleaseSpace(bool isUnderLoad)
    {
        writeLock.RunInSlices(pageManager.ReclaimFreedPages);
        writeLock.RunInSlices(TrimTrailingFreePages);
        // No durable root reaches the free pages at the end, so the file can be truncated. Under load, keep a small excess. Otherwise the next puts
        // would grow the file again, and the writer would wait for the device both times.
        writeLock.RunInSlices(
            () => pageManager.File.LengthInPages > pageManager.SpaceAllocator.TruncationPageCountMin
                + (isUnderLoad ? pageManager.SpaceAllocator.TruncationPageCountMin / TruncateThresholdDivisor : 0)
            && pageManager.File.TruncateIncrementally(pageManager.SpaceAllocator.TruncationPageCountMin, BytesTruncatedPerSlice));
    }

    private bool MarkDurable(CheckpointInput input)
    {
        pageManager.DurableTransactionId = input.State.TransactionId;
        shrinker.OnCheckpoint(_pagesReplacedBeforeCheckpoint, _replayCostInCheckpoint.KeyAndValueBytesPut);
        _pagesReplacedSinceCheckpoint -= _pagesReplacedBeforeCheckpoint;
        PendingReplayCost -= _replayCostInCheckpoint;
        _replayCostInCheckpoint = default;
        // The old free list's pages wait for one more checkpoint, because a backup may be reading the checkpoint that they belong to.
        pageManager.FreeList.AddFreedPages(input.State.TransactionId + 1, _freeListPages, inCheckpoint: true);
        _freeListPages = input.FreeListPages;
        return false;
    }

    private bool TrimTrailingFreePages()
    {
        pageManager.FreeList.TrimTrailingFreePages();
        return false;
    }

    private void ReturnPagesToFreeList(List<uint> pages)
    {
        writeLock.Enter();
        try
        {
            foreach (uint page in pages)
                pageManager.FreeList.ReturnUnpublishedPage(page);
        }
        finally
        {
            writeLock.Leave();
        }
    }
}
