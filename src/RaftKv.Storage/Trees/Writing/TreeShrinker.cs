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
/// under load would move pages after every checkpoint, and write more for that than for the puts. <see cref="Mvcc.IdleShrinker"/> releases them
/// when the load ends.</para>
/// </remarks>
internal sealed class TreeShrinker(StorePages store, TreePath path)
{
    private const int VisitsPerPageMoved = 64;
    private const int FreeShare = 16;
    private const int FreePagesKeptMin = 64;
    private const int IdleShare = 5;
    private const int GainMin = 4;
    private const int FreePagesMin = 32;   // enough to copy one path, so that a move never grows the file

    private readonly List<byte[]> _moves = [];
    private byte[] _position = [];
    private int _tree;
    private uint _target;
    private int _movesMax;
    private int _visitsLeft;
    private long _runPagesLeft;
    private long _moved;       // pages replaced only to move them, since the last checkpoint
    private long _pagesCreated;

    // The pages that the load replaced between the last two checkpoints. After opening, it is assumed to equal the free page count, so that no pages
    // move during log replay.
    private long _replacedByLoad = store.FreeList.FreeCount;

    // The pages that the history filled between the last two checkpoints. Compaction frees as many, and the next puts refill them.
    private long _filledByHistory;

    /// <summary>Whether more of the file is free than it should keep.</summary>
    public bool IsDue => store.FreeList.FreeCount > FreePagesKept;

    /// <summary>
    /// Whether shrinking can wait until the store is idle: most of the store is large values, and at most half of the file is free. Moving a large
    /// value costs as much as putting it.
    /// </summary>
    public bool CanWaitForIdle => store.FreeList.FreeCount <= UsedPages && 2 * store.Current.Marks[MetaPage.RunPagesMark] > UsedPages;

    /// <summary>The number of unused pages if it exceeds what an idle store needs, and otherwise 0.</summary>
    public long SurplusPages
    {
        get
        {
            long unused = store.FreeList.FreeCount + store.FreeList.WaitingCount;
            return unused > Math.Max(FreePagesKeptMin, UsedPages / IdleShare) ? unused : 0;
        }
    }

    /// <summary>The number of pages created since the store was opened, excluding maintenance. Thread-safe.</summary>
    public long PagesCreated => Volatile.Read(ref _pagesCreated);

    private long FreePagesKept
        => Math.Max(Math.Max(FreePagesKeptMin, store.FreeList.PageCount / FreeShare), PagesForLoad);

    private long PagesForLoad => Math.Min(_replacedByLoad + _replacedByLoad / 2, UsedPages) + Math.Min(_filledByHistory, UsedPages);

    private long UsedPages => store.FreeList.PageCount - store.FreeList.FreeCount - store.FreeList.WaitingCount;

    /// <summary>Whether an early checkpoint would free several surplus pages for each page that it writes an extra time.</summary>
    /// <param name="pagesReplaced">The pages that puts and deletions replaced since the last checkpoint.</param>
    public bool IsWorthCheckpoint(long pagesReplaced)
        => store.FreeList.FreeCount + store.FreeList.WaitingCount - FreePagesKept > GainMin * Math.Min(pagesReplaced, UsedPages);

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void OnCommit(TreeTransaction transaction) =>
        Volatile.Write(ref _pagesCreated, _pagesCreated + (transaction.IsMaintenance ? 0 : transaction.Created.Count));

    /// <summary>Records how many pages were replaced between the previous checkpoint and the checkpoint that just became durable.</summary>
    public void OnCheckpoint(long pagesReplaced, long bytesPut)
    {
        // About half of those bytes are old versions. A load that replaced no pages created no old versions.
        _filledByHistory = Math.Min(bytesPut / 2 / store.PageSizeBytes, 2 * pagesReplaced);
        _replacedByLoad = Math.Max(0, pagesReplaced - _moved);
        _moved = 0;
    }

    /// <summary>Moves about <paramref name="pagesMax"/> pages. Returns true if the round is unfinished.</summary>
    public bool Step(TreeTransaction transaction, int pagesMax)
    {
        if (_tree == 0 && _position.Length == 0)
            _target = store.FreeList.PageCount - store.FreeList.FreeCount;
        // The store may have grown while the round waited for it to become idle.
        _target = (uint)Math.Max(_target, UsedPages);
        long replaced = transaction.OldPages;
        transaction.BeginChange(usesReserve: true);
        bool hasMore = Walk(transaction, pagesMax);
        transaction.EndChange();
        _moved += transaction.OldPages - replaced;
        return hasMore;
    }

    private bool Walk(TreeTransaction transaction, int pagesMax)
    {
        _runPagesLeft = pagesMax;
        for (_visitsLeft = pagesMax * VisitsPerPageMoved; _tree < MetaPage.RootCount; _tree++, _position = [])
        {
            _moves.Clear();
            _movesMax = pagesMax;
            TreeRoot root = transaction.Trees[_tree];
            bool ended = root.Root.IsNone || Visit(transaction, root.Root, []);
            foreach (byte[] key in _moves)
            {
                Move(transaction, key);
                if (_runPagesLeft > 0)
                    continue;
                // One leaf's values may be megabytes, and writers wait for this slice. Stop here, and resume at this leaf.
                _position = key;
                return true;
            }
            if (!ended)
                return true;
            pagesMax -= _moves.Count;
        }
        _tree = 0;
        return false;
    }

    // Collects a key for each path that has a page beyond the target. Returns false if the slice is full, after saving the position to resume from.
    private bool Visit(TreeTransaction transaction, PagePointer pointer, byte[] low)
    {
        transaction.Reader.Pin();
        NodePage page = transaction.Reader.Get(pointer);
        if (page.IsLeaf)
        {
            long pagesToMove = CountRunPagesToMove(page);
            if (pointer.Page >= _target || pagesToMove > 0)
                _moves.Add(low);
            _movesMax = (int)Math.Max(0, _movesMax - pagesToMove);
            return true;
        }
        for (int i = page.FindChild(_position, store.File); i < page.Count; i++)
        {
            PagePointer child = page.Child(i);
            byte[] key = i == 0 ? low : page.Key(i, store.File);
            if (--_visitsLeft < 0 || _moves.Count >= _movesMax)
            {
                _position = key;
                return false;
            }
            // A branch is copied anyway if any page below it moves.
            int before = _moves.Count;
            bool mustRead = page.Level > 1 || (transaction.RunPages > 0 && !page.IsRunFree(i));
            // Reading a leaf may need disk I/O, so count it like a move.
            _visitsLeft -= mustRead && page.Level == 1 ? VisitsPerPageMoved : 0;
            if (mustRead && !Visit(transaction, child, key))
                return false;
            if (mustRead)
                page = transaction.Reader.Get(pointer);     // the recursive call ended the access that found this page
            bool isBeyondTarget = child.Page >= _target || (page.IsLongKey(i) && IsBeyondTarget(page.KeyRun(i)));
            if (isBeyondTarget && _moves.Count == before)
                _moves.Add(key);
        }
        return true;
    }

    private long CountRunPagesToMove(NodePage leaf)
    {
        long pages = 0;
        for (int i = 0; i < leaf.Count; i++)
        {
            if (leaf.IsLongKey(i))
                pages += PagesToMove(leaf.KeyRun(i));
            pages += PagesToMove(leaf.Reference(i).Run);
        }
        return pages;
    }

    private uint PagesToMove(RunReference run) => IsBeyondTarget(run) ? run.PageCount(store.PageSizeBytes) : 0;

    private bool IsBeyondTarget(RunReference run) => run.Page + run.PageCount(store.PageSizeBytes) > _target;

    private void Move(TreeTransaction transaction, byte[] key)
    {
        if (store.FreeList.FreeCount < FreePagesMin)
            return;
        transaction.Reader.Pin();
        transaction.SpillIfNeeded();
        path.Descend(transaction, _tree, key);
        for (int depth = 0; transaction.RunPages > 0 && depth <= path.Depth; depth++)
            MoveRuns(transaction, path.Page(depth));
    }

    private void MoveRuns(TreeTransaction transaction, NodePage page)
    {
        for (int i = 0; i < page.Count; i++)
        {
            if (page.IsLongKey(i) && TryMove(transaction, page.KeyRun(i), out RunReference moved))
                page.SetKeyRun(i, moved);
            if (page.IsLeaf && TryMove(transaction, page.Reference(i).Run, out moved))
                page.SetReference(i, ValueReference.ToRun(moved) with { Form = page.Reference(i).Form });
        }
    }

    private bool TryMove(TreeTransaction transaction, RunReference run, out RunReference moved)
    {
        moved = run;
        // Accept any earlier gap. The gaps before the target never fit all runs, and one unmoved run would prevent truncation.
        if (_runPagesLeft <= 0 || !IsBeyondTarget(run) || !transaction.TryMoveRun(ref moved, before: run.Page))
            return false;
        _runPagesLeft -= run.PageCount(store.PageSizeBytes);
        return true;
    }
}
