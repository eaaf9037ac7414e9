using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Makes committed roots durable, one checkpoint at a time and concurrently with the writer. It then releases the space that the checkpoint freed.
/// </summary>
/// <remarks>
/// Published pages never change, so a checkpoint is just another reader, which writes the dirty pages under its root. After a failed flush the disk's
/// state is unknown, so the store rejects writes and checkpoints until it is reopened.
/// </remarks>
internal sealed class Checkpointer(StorePages store, WriterGate writing, TreeShrinker shrinker, MetaPage meta, List<uint> freeListPages) : IDisposable
{
    // Work that blocks the writer is split into slices of well under a millisecond. A waiting writer runs between slices.
    private const long BytesCutPerSlice = 1 << 20;
    private const int LeavesAgedPerSlice = 512;

    // While the store is being written to, the file is truncated only if the excess is more than 1/CutShareMin of the size to keep.
    private const int CutShareMin = 8;

    private const int PaceMillisecondsMax = 20;

    private readonly SemaphoreSlim _checkpointing = new(1, 1);
    private readonly CheckpointWriter _checkpointWriter =
        new(store.File, store.Cache, new PageReader(store.Cache, store.Readers, store.Readers.Acquire()));
    private MetaPage _meta = meta;
    private List<uint> _freeListPages = freeListPages;
    private ReplayCost _inCheckpoint;      // the replay work that the running checkpoint will save
    private long _pagesReplaced;           // since the newest checkpoint
    private long _replacedInCheckpoint;    // the pages replaced before the running checkpoint began
    private long _bytesToPace;

    /// <summary>The newest durable checkpoint.</summary>
    public MetaPage Durable => Volatile.Read(ref _meta);

    /// <summary>The work that recovery would have to replay after a crash.</summary>
    public ReplayCost SinceDurable { get; private set; }

    /// <summary>The pages that hold the free list of the newest durable checkpoint.</summary>
    public IReadOnlyList<uint> FreeListPages => _freeListPages;

    /// <summary>Waits for the running checkpoint and the writer, and blocks both until <see cref="Resume"/>.</summary>
    public void Suspend()
    {
        _checkpointing.Wait();
        writing.Enter();
    }

    public void Resume()
    {
        writing.Leave();
        _checkpointing.Release();
    }

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void NoteCommit(TreeTransaction transaction)
    {
        SinceDurable += transaction.Work;
        _pagesReplaced += transaction.OldPages;
        _bytesToPace += transaction.Work.InBytes(store.PageSizeBytes);
    }

    /// <summary>
    /// Throttles a writer that outpaces the running checkpoint. If the writes since the checkpoint began would take long to replay, batches are
    /// limited to <paramref name="bytesMax"/> per second until the checkpoint finishes. Do not call it inside a transaction.
    /// </summary>
    /// <param name="bytesMax">
    /// The size at which a checkpoint is due, as <see cref="ReplayCost.InBytes"/>. Throttling starts at 1.5 times this size, or overwrites would be
    /// throttled most of the time.
    /// </param>
    public void Pace(long bytesMax)
    {
        bool isBehind = store.CheckpointingTransaction != 0
            && (SinceDurable - _inCheckpoint).InBytes(store.PageSizeBytes) > bytesMax + bytesMax / 2;
        long milliseconds = isBehind ? Math.Min(_bytesToPace * 1000 / bytesMax, PaceMillisecondsMax) : 0;
        if (isBehind && milliseconds == 0)
            return;
        _bytesToPace = 0;
        if (milliseconds > 0 && _checkpointing.Wait((int)milliseconds))
            _checkpointing.Release();
    }

    /// <summary>Makes everything published so far durable.</summary>
    public void Checkpoint()
    {
        _checkpointing.Wait();
        try
        {
            if (store.Failure is null && !store.IsClosed && store.Current.Transaction == store.DurableTransaction)
            {
                GiveBackSpace(isWrittenTo: false);    // readers may have blocked this at the last checkpoint
                return;
            }
            FrozenState frozen = Freeze();
            try
            {
                WriteOrGiveBack(frozen);
                Complete(frozen);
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
            _checkpointing.Release();
        }
    }

    public void Dispose() => _checkpointWriter.Dispose();

    // Captures the root and its free pages between two transactions, and allocates the pages for the new free list.
    private FrozenState Freeze()
    {
        writing.Enter();
        try
        {
            store.ThrowIfUnusable();
            PageBitmap free = store.FreeList.FreeInCheckpoint();
            foreach (uint page in _freeListPages)
                free.Set(page);
            // Allocating a page can split a run of the free list, which adds at most two five-byte numbers.
            int room = store.PageSizeBytes - FreeListCodec.HeaderBytes;
            int listBytes = FreeListCodec.Encode(free).Length;
            int count = (listBytes + 10 + room - 11) / (room - 10);
            store.Space.Ensure((uint)count, fromReserve: true);
            var pages = new List<uint>(count);
            while (pages.Count < count)
            {
                uint page = store.FreeList.Take();
                pages.Add(page);
                if (page < free.PageCount)
                    free.Clear(page);
            }
            free.Grow(store.FreeList.PageCount);
            store.FrozenTransaction = store.Current.Transaction;
            store.CheckpointingTransaction = store.FrozenTransaction;
            _inCheckpoint = SinceDurable;
            _replacedInCheckpoint = _pagesReplaced;
            store.Cache.Dirty.LeaveToCheckpoint();
            return new FrozenState(store.Current, free, pages, store.FreeList.PageCount, store.Spiller.TakeWritten(), store.Spiller.Begun);
        }
        finally
        {
            writing.Leave();
        }
    }

    private void WriteOrGiveBack(FrozenState frozen)
    {
        try
        {
            Write(frozen);
        }
        catch (StorageException exception) when (exception is StorageFullException or StorageBusyException)
        {
            GiveBack(frozen.FreeListPages);
            throw;
        }
    }

    private void Write(FrozenState frozen)
    {
        store.Spiller.WaitFor(frozen.Ahead);     // avoids writing the same pages twice; also see PageSpiller.WriteBackRuns
        Volatile.Write(ref _meta, _checkpointWriter.Write(frozen, _meta.Sequence + 1));
    }

    private void Complete(FrozenState frozen)
    {
        writing.InSlices(() => Adopt(frozen));
        writing.InSlices(() => store.Cache.Dirty.SiftLeftOver(StorePages.PagesReclaimedPerSlice));
        uint[] roots = [.. frozen.State.Trees.Select(tree => tree.Root.Page)];
        uint leaf = 0;
        writing.InSlices(() => store.Cache.Seals.Age(
            ref leaf, LeavesAgedPerSlice, store.Readers.OldestSnapshot(frozen.State.Transaction) >= frozen.State.Transaction, roots));
        GiveBackSpace(isWrittenTo: store.Current.Transaction > frozen.State.Transaction);
    }

    private void GiveBackSpace(bool isWrittenTo)
    {
        writing.InSlices(store.Reclaim);
        writing.InSlices(TrimTail);
        // No durable root reaches the free pages at the end, so the file can be truncated. Under load, keep a small excess. Otherwise the next puts
        // would grow the file again, and the writer would wait for the device both times.
        writing.InSlices(() => store.File.AllocatedPages > store.Space.PagesKept + (isWrittenTo ? store.Space.PagesKept / CutShareMin : 0)
            && store.File.CutTo(store.Space.PagesKept, BytesCutPerSlice));
    }

    private bool Adopt(FrozenState frozen)
    {
        store.DurableTransaction = frozen.State.Transaction;
        shrinker.NoteCheckpoint(_replacedInCheckpoint, _inCheckpoint.Bytes);
        _pagesReplaced -= _replacedInCheckpoint;
        SinceDurable -= _inCheckpoint;
        _inCheckpoint = default;
        // The old free list's pages wait for one more checkpoint, because a backup may be reading the checkpoint that they belong to.
        store.FreeList.AddFreed(frozen.State.Transaction + 1, _freeListPages, inCheckpoint: true);
        _freeListPages = frozen.FreeListPages;
        return false;
    }

    private bool TrimTail()
    {
        store.FreeList.TrimTail();
        return false;
    }

    private void GiveBack(List<uint> pages)
    {
        writing.Enter();
        try
        {
            foreach (uint page in pages)
                store.FreeList.PutBack(page);
        }
        finally
        {
            writing.Leave();
        }
    }
}
