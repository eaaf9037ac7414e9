using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Makes published roots durable beside the writer, one checkpoint at a time, and gives back the space that each one frees.</summary>
/// <remarks>
/// Published pages are never changed, so a checkpoint is one more reader: it walks what is dirty below its root and writes it.
/// A failed flush leaves the disk unknown: the store then refuses writes and checkpoints until it is opened again.
/// </remarks>
internal sealed class Checkpointer(StorePages store, WriterGate writing, TreeShrinker shrinker, MetaPage meta, List<uint> freeListPages) : IDisposable
{
    // What a checkpoint does while it keeps the writer out is done in slices of well under a millisecond, between which the writer goes first.
    private const long BytesCutPerSlice = 1 << 20;
    private const int LeavesAgedPerSlice = 512;

    // Less than this part of a file that is written to is not cut off.
    private const int CutShareMin = 8;

    private const int PaceMillisecondsMax = 20;

    private readonly SemaphoreSlim _checkpointing = new(1, 1);
    private readonly CheckpointWriter _checkpointWriter =
        new(store.File, store.Cache, new PageReader(store.Cache, store.Readers, store.Readers.Acquire()));
    private MetaPage _meta = meta;
    private List<uint> _freeListPages = freeListPages;
    private ReplayWork _inCheckpoint;      // what the checkpoint that is being written will save from being replayed
    private long _pagesReplaced;           // since the newest checkpoint
    private long _replacedInCheckpoint;    // those before the checkpoint that is being written
    private long _bytesToPace;

    /// <summary>The newest durable checkpoint.</summary>
    public MetaPage Durable => Volatile.Read(ref _meta);

    /// <summary>What a crash would make necessary to replay.</summary>
    public ReplayWork SinceDurable { get; private set; }

    /// <summary>The pages that hold the free list of the newest durable checkpoint.</summary>
    public IReadOnlyList<uint> FreeListPages => _freeListPages;

    /// <summary>Waits for the running checkpoint and the writer, and keeps both out until <see cref="Resume"/>.</summary>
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
    /// Holds a writer up that leaves a checkpoint behind. When what came since it began would already make a long replay, each batch waits as
    /// long as it takes to write as much again at one <paramref name="bytesMax"/> a second, until the checkpoint is done. Not between
    /// the beginning and the end of a transaction.
    /// </summary>
    /// <param name="bytesMax">
    /// At what size a checkpoint becomes due, as <see cref="ReplayWork.InBytes"/>; half as much again may be there without a wait, or puts over
    /// existing keys would wait most of the time.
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
                GiveBackSpace(isWrittenTo: false);    // readers may have been in the way when the checkpoint was made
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

    // Between two transactions: fixes the root and the free pages as of it, and takes the pages the new free list goes to.
    private FrozenState Freeze()
    {
        writing.Enter();
        try
        {
            store.ThrowIfUnusable();
            PageBitmap free = store.FreeList.FreeInCheckpoint();
            foreach (uint page in _freeListPages)
                free.Set(page);
            // Taking a page changes the runs; two numbers of five bytes for each page taken is more than it can add.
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
        store.Spiller.WaitFor(frozen.Ahead);     // or the same pages would be written twice, and see PageSpiller.WriteBackRuns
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
        // No durable root reaches the free pages at the end, so the file may end before them. While it is written to, the next puts would ask for a
        // little of that again, and the writer would wait for the device both times.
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
        // The pages of the old list wait one checkpoint more: a backup may be reading the one that they belong to.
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
