using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Shrinks the file in slices, by copying pages near its end to free pages nearer the start. The next checkpoint frees the old pages and truncates
/// the file.
/// </summary>
/// <remarks>
/// A round walks every tree's branches once, and each slice resumes where the last ended. The round moves all pages whose number exceeds the count of
/// pages in use when it began. Leaves are read only if they may reference overflow runs.
/// <para>The pages that puts replaced between the last two checkpoints will be reused before the next, so they are not surplus. Otherwise a store
/// under load would move pages after every checkpoint, and write more for that than for the puts. <see cref="Mvcc.IdleFileShrinker"/> releases them
/// when the load ends.</para>
/// </remarks>
internal sealed class TreeFileShrinker(PageManager pageManager, WritableTreePath path)
{
    private const int VisitsPerPageMoved = 64;
    private const int FreePagesKeptDivisor = 16;
    private const int FreePagesKeptMin = 64;
    private const int IdleFreePagesKeptDivisor = 5;
    private const int FreedPerRewrittenPageMin = 4;
    private const int FreePagesForMoveMin = 32;   // enough to copy one path, so that a move never grows the file

    private readonly List<byte[]> _keysOfPathsToMove = [];
    private byte[] _resumeKey = [];
    private int _treeId;
    private uint _targetPageCount;
    private int _movesMax;
    private int _pageVisitsLeft;
    private long _overflowPagesLeft;
    private long _pagesMovedSinceCheckpoint;       // pages replaced only to move them, since the last checkpoint
    private long _pagesCreated;

    // The pages that the load replaced between the last two checkpoints. After opening, it is assumed to equal the free page count, so that no pages
    // move during log replay.
    private long _pagesReplacedByWrites = pageManager.FreeList.FreeCount;

    // The pages that the history filled between the last two checkpoints. Compaction frees as many, and the next puts refill them.
    private long _pagesFilledByHistory;

    /// <summary>Whether more of the file is free than it should keep.</summary>
    public bool IsDue => pageManager.FreeList.FreeCount > FreePagesToKeep;

    /// <summary>
    /// Whether shrinking can wait until the store is idle: most of the store is large values, and at most half of the file is free. Moving a large
    /// value costs as much as putting it.
    /// </summary>
    public bool CanWaitForIdle =>
        pageManager.FreeList.FreeCount <= UsedPageCount
            && 2 * pageManager.CurrentState.MetaFields[MetaPage.OverflowPageCountFieldIndex] > UsedPageCount;

    /// <summary>The number of unused pages if it exceeds what an idle store needs, and otherwise 0.</summary>
    public long SurplusPageCount
    {
        get
        {
            long unusedPages = pageManager.FreeList.FreeCount + pageManager.FreeList.PendingFreeCount;
            return unusedPages > Math.Max(FreePagesKeptMin, UsedPageCount / IdleFreePagesKeptDivisor) ? unusedPages : 0;
        }
    }

    /// <summary>The number of pages created since the store was opened, excluding maintenance. Thread-safe.</summary>
    public long PagesCreated => Volatile.Read(ref _pagesCreated);

    private long FreePagesToKeep
        => Math.Max(Math.Max(FreePagesKeptMin, pageManager.FreeList.PageCount / FreePagesKeptDivisor), PagesReservedForWrites);

    private long PagesReservedForWrites =>
        Math.Min(_pagesReplacedByWrites + _pagesReplacedByWrites / 2, UsedPageCount) + Math.Min(_pagesFilledByHistory, UsedPageCount);

    private long UsedPageCount => pageManager.FreeList.PageCount - pageManager.FreeList.FreeCount - pageManager.FreeList.PendingFreeCount;

    /// <summary>Whether an early checkpoint would free several surplus pages for each page that it writes an extra time.</summary>
    /// <param name="pagesReplaced">The pages that puts and deletions replaced since the last checkpoint.</param>
    public bool IsEarlyCheckpointWorthwhile(long pagesReplaced)
        => pageManager.FreeList.FreeCount
            + pageManager.FreeList.PendingFreeCount - FreePagesToKeep > FreedPerRewrittenPageMin * Math.Min(pagesReplaced, UsedPageCount);

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void OnCommit(TreeTransaction transaction) =>
        Volatile.Write(ref _pagesCreated, _pagesCreated + (transaction.IsMaintenance ? 0 : transaction.CreatedPages.Count));

    /// <summary>Records how many pages were replaced between the previous checkpoint and the checkpoint that just became durable.</summary>
    public void OnCheckpoint(long pagesReplaced, long bytesPut)
    {
        // About half of those bytes are old versions. A load that replaced no pages created no old versions.
        _pagesFilledByHistory = Math.Min(bytesPut / 2 / pageManager.PageSizeBytes, 2 * pagesReplaced);
        _pagesReplacedByWrites = Math.Max(0, pagesReplaced - _pagesMovedSinceCheckpoint);
        _pagesMovedSinceCheckpoint = 0;
    }

    /// <summary>Moves about <paramref name="pagesMax"/> pages. Returns true if the round is unfinished.</summary>
    public bool Step(TreeTransaction transaction, int pagesMax)
    {
        if (_treeId == 0 && _resumeKey.Length == 0)
            _targetPageCount = pageManager.FreeList.PageCount - pageManager.FreeList.FreeCount;
        // The store may have grown while the round waited for it to become idle.
        _targetPageCount = (uint)Math.Max(_targetPageCount, UsedPageCount);
        long replacedPagesBefore = transaction.CheckpointedPagesTouched;
        transaction.BeginChange(mayUseReserve: true);
        bool hasMore = WalkTreesAndMovePages(transaction, pagesMax);
        transaction.EndChange();
        _pagesMovedSinceCheckpoint += transaction.CheckpointedPagesTouched - replacedPagesBefore;
        return hasMore;
    }

    private bool WalkTreesAndMovePages(TreeTransaction transaction, int pagesMax)
    {
        _overflowPagesLeft = pagesMax;
        for (_pageVisitsLeft = pagesMax * VisitsPerPageMoved; _treeId < MetaPage.RootCount; _treeId++, _resumeKey = [])
        {
            _keysOfPathsToMove.Clear();
            _movesMax = pagesMax;
            TreeRoot root = transaction.Trees[_treeId];
            bool isTreeFinished = root.Root.IsNone || CollectPathsToMove(transaction, root.Root, []);
            foreach (byte[] key in _keysOfPathsToMove)
            {
                MovePath(transaction, key);
                if (_overflowPagesLeft > 0)
                    continue;
                // One leaf's values may be megabytes, and writers wait for this slice. Stop here, and resume at this leaf.
                _resumeKey = key;
                return true;
            }
            if (!isTreeFinished)
                return true;
            pagesMax -= _keysOfPathsToMove.Count;
        }
        _treeId = 0;
        return false;
    }

    // Collects a key for each path that has a page beyond the target. Returns false if the slice is full, after saving the position to resume from.
    private bool CollectPathsToMove(TreeTransaction transaction, PagePointer pointer, byte[] lowerBoundKey)
    {
        transaction.Reader.Pin();
        NodePage page = transaction.Reader.GetPage(pointer);
        if (page.IsLeaf)
        {
            long pagesToMove = CountOverflowPagesToMove(page);
            if (pointer.PageNumber >= _targetPageCount || pagesToMove > 0)
                _keysOfPathsToMove.Add(lowerBoundKey);
            _movesMax = (int)Math.Max(0, _movesMax - pagesToMove);
            return true;
        }
        for (int i = page.FindChildIndex(_resumeKey, pageManager.File); i < page.CellCount; i++)
        {
            PagePointer child = page.Child(i);
            byte[] key = i == 0 ? lowerBoundKey : page.Key(i, pageManager.File);
            if (--_pageVisitsLeft < 0 || _keysOfPathsToMove.Count >= _movesMax)
            {
                _resumeKey = key;
                return false;
            }
            // A branch is copied anyway if any page below it moves.
            int moveCountBefore = _keysOfPathsToMove.Count;
            bool mustReadChild = page.Level > 1 || (transaction.OverflowPageCount > 0 && !page.SubtreeHasNoOverflow(i));
            // Reading a leaf may need disk I/O, so count it like a move.
            _pageVisitsLeft -= mustReadChild && page.Level == 1 ? VisitsPerPageMoved : 0;
            if (mustReadChild && !CollectPathsToMove(transaction, child, key))
                return false;
            if (mustReadChild)
                page = transaction.Reader.GetPage(pointer);     // the recursive call ended the access that found this page
            bool isBeyondTarget = child.PageNumber >= _targetPageCount || (page.IsLongKey(i) && IsBeyondTargetFileEnd(page.GetKeyOverflow(i)));
            if (isBeyondTarget && _keysOfPathsToMove.Count == moveCountBefore)
                _keysOfPathsToMove.Add(key);
        }
        return true;
    }

    private long CountOverflowPagesToMove(NodePage leaf)
    {
        long pageCount = 0;
        for (int i = 0; i < leaf.CellCount; i++)
        {
            if (leaf.IsLongKey(i))
                pageCount += PagesToMove(leaf.GetKeyOverflow(i));
            pageCount += PagesToMove(leaf.GetValueReference(i).Overflow);
        }
        return pageCount;
    }

    private uint PagesToMove(OverflowReference overflow) => IsBeyondTargetFileEnd(overflow) ? overflow.PageCount(pageManager.PageSizeBytes) : 0;

    private bool IsBeyondTargetFileEnd(OverflowReference overflow) =>
        overflow.FirstPageNumber + overflow.PageCount(pageManager.PageSizeBytes) > _targetPageCount;

    private void MovePath(TreeTransaction transaction, byte[] key)
    {
        if (pageManager.FreeList.FreeCount < FreePagesForMoveMin)
            return;
        transaction.Reader.Pin();
        transaction.SpillIfNeeded();
        path.Descend(transaction, _treeId, key);
        for (int depth = 0; transaction.OverflowPageCount > 0 && depth <= path.LeafDepth; depth++)
            MoveOverflowPages(transaction, path.PageAt(depth));
    }

    private void MoveOverflowPages(TreeTransaction transaction, NodePage page)
    {
        for (int i = 0; i < page.CellCount; i++)
        {
            if (page.IsLongKey(i) && TryMoveOverflow(transaction, page.GetKeyOverflow(i), out OverflowReference movedOverflow))
                page.SetKeyOverflow(i, movedOverflow);
            if (page.IsLeaf && TryMoveOverflow(transaction, page.GetValueReference(i).Overflow, out movedOverflow))
            {
                page.SetValueReference(
                    i, OutOfCellValueReference.ForOverflow(movedOverflow) with
                    {
                        FlagAndOriginalLength = page.GetValueReference(i).FlagAndOriginalLength,
                    });
            }
        }
    }

    private bool TryMoveOverflow(TreeTransaction transaction, OverflowReference overflow, out OverflowReference movedOverflow)
    {
        movedOverflow = overflow;
        // Accept any earlier gap. The gaps before the target never fit all runs, and one unmoved run would prevent truncation.
        if (_overflowPagesLeft <= 0 || !IsBeyondTargetFileEnd(overflow)
            || !transaction.TryMoveOverflow(ref movedOverflow, beforePage: overflow.FirstPageNumber))
            return false;
        _overflowPagesLeft -= overflow.PageCount(pageManager.PageSizeBytes);
        return true;
    }
}
