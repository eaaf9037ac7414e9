using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Gives space back in slices: pages near the end of the file are copied to free places further down, by making their paths new. The next
/// checkpoint frees the old places and cuts the file behind the last used page.
/// </summary>
/// <remarks>
/// One round walks the branches of every tree once, from where the slice before ended. Which pages are to move is fixed when a round
/// begins: everything behind the number of pages in use. Leaves are read only when some value lies in a run.
/// What puts replaced between the last two checkpoints is free now and will be used again before the next one, so that much is no waste:
/// without it a store under load would move pages after every checkpoint, and write more for that than for the puts. When the load ends,
/// <see cref="Mvcc.RestingShrinker"/> has that given back too.
/// </remarks>
internal sealed class TreeShrinker(StorePages store, TreePath path)
{
    private const int VisitsPerPageMoved = 64;
    private const int FreeShare = 16;
    private const int FreePagesKeptMin = 64;
    private const int RestingShare = 5;
    private const int GainMin = 4;
    private const int FreePagesMin = 32;   // a path's worth: moving must never make the file longer

    private readonly List<byte[]> _moves = [];
    private byte[] _position = [];
    private int _tree;
    private uint _target;
    private int _movesMax;
    private int _visits;
    private long _runPagesLeft;
    private long _moved;       // pages that were replaced only to be moved, since the last checkpoint
    private long _made;

    // Pages that others replaced between the last two checkpoints. Not known after an open: then what is free counts as that, so that no pages move
    // while the log is replayed.
    private long _inUse = store.FreeList.FreeCount;

    // Pages that the history took in that time. Compaction frees as many, and the next puts fill them again.
    private long _filled;

    /// <summary>Whether more of the file is free than it should keep.</summary>
    public bool IsDue => store.FreeList.FreeCount > FreePagesKept;

    /// <summary>Whether the store is mostly large values, and the file at most twice as long. To move one costs as much as to put it.</summary>
    public bool CanWaitForRest => store.FreeList.FreeCount <= UsedPages && 2 * store.Current.Marks[MetaPage.RunPagesMark] > UsedPages;

    /// <summary>How many pages hold nothing, when they are more than a store needs to which hardly anything is written; else 0.</summary>
    public long PagesToSpare
    {
        get
        {
            long unused = store.FreeList.FreeCount + store.FreeList.WaitingCount;
            return unused > Math.Max(FreePagesKeptMin, UsedPages / RestingShare) ? unused : 0;
        }
    }

    /// <summary>How many pages were made since the store was opened, other than to give space back. Any thread may ask.</summary>
    public long PagesMade => Volatile.Read(ref _made);

    private long FreePagesKept
        => Math.Max(Math.Max(FreePagesKeptMin, store.FreeList.PageCount / FreeShare), PagesForLoad);

    private long PagesForLoad => Math.Min(_inUse + _inUse / 2, UsedPages) + Math.Min(_filled, UsedPages);

    private long UsedPages => store.FreeList.PageCount - store.FreeList.FreeCount - store.FreeList.WaitingCount;

    /// <summary>Whether an early checkpoint frees several pages beyond those to keep, for each that it writes once more than needed.</summary>
    /// <param name="pagesReplaced">By puts and deletions, since the last checkpoint.</param>
    public bool IsWorthCheckpoint(long pagesReplaced)
        => store.FreeList.FreeCount + store.FreeList.WaitingCount - FreePagesKept > GainMin * Math.Min(pagesReplaced, UsedPages);

    /// <summary>Counts a transaction that was published. Writer only.</summary>
    public void NoteCommit(TreeTransaction transaction) => Volatile.Write(ref _made, _made + (transaction.CanWait ? 0 : transaction.Made.Count));

    /// <summary>Learns how many pages of the checkpoint before were replaced until the one that has just become durable.</summary>
    public void NoteCheckpoint(long pagesReplaced, long bytesPut)
    {
        // About half of those bytes are old versions. A load that replaced no pages left none.
        _filled = Math.Min(bytesPut / 2 / store.PageSizeBytes, 2 * pagesReplaced);
        _inUse = Math.Max(0, pagesReplaced - _moved);
        _moved = 0;
    }

    /// <summary>Moves about <paramref name="pagesMax"/> pages; whether the round goes on.</summary>
    public bool Step(TreeTransaction transaction, int pagesMax)
    {
        if (_tree == 0 && _position.Length == 0)
            _target = store.FreeList.PageCount - store.FreeList.FreeCount;
        // The store may have grown while the round waited for rest.
        _target = (uint)Math.Max(_target, UsedPages);
        long replaced = transaction.OldPages;
        transaction.BeginChange(usesReserve: true);
        bool goesOn = Walk(transaction, pagesMax);
        transaction.EndChange();
        _moved += transaction.OldPages - replaced;
        return goesOn;
    }

    private bool Walk(TreeTransaction transaction, int pagesMax)
    {
        _runPagesLeft = pagesMax;
        for (_visits = pagesMax * VisitsPerPageMoved; _tree < MetaPage.TreeCount; _tree++, _position = [])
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
                // The values of one leaf may be megabytes, and writers wait for the slice. The next one goes on in that leaf.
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

    // Collects keys below which something lies too far up; false when the slice is full, with the position to go on from.
    private bool Visit(TreeTransaction transaction, PagePointer pointer, byte[] low)
    {
        transaction.Reader.Pin();
        NodePage page = transaction.Reader.Get(pointer);
        if (page.IsLeaf)
        {
            long farPages = CountFarRunPages(page);
            if (pointer.Page >= _target || farPages > 0)
                _moves.Add(low);
            _movesMax = (int)Math.Max(0, _movesMax - farPages);
            return true;
        }
        for (int i = page.FindChild(_position, store.File); i < page.Count; i++)
        {
            PagePointer child = page.Child(i);
            byte[] key = i == 0 ? low : page.Key(i, store.File);
            if (--_visits < 0 || _moves.Count >= _movesMax)
            {
                _position = key;
                return false;
            }
            // A branch moves along with whatever moves below it.
            int before = _moves.Count;
            bool read = page.Level > 1 || (transaction.RunPages > 0 && !page.IsRunFree(i));
            // It may come from the disk, which takes as long as to move it.
            _visits -= read && page.Level == 1 ? VisitsPerPageMoved : 0;
            if (read && !Visit(transaction, child, key))
                return false;
            if (read)
                page = transaction.Reader.Get(pointer);     // the access it was found in is over
            bool isFar = child.Page >= _target || (page.IsLong(i) && IsFar(page.KeyRun(i)));
            if (isFar && _moves.Count == before)
                _moves.Add(key);
        }
        return true;
    }

    private long CountFarRunPages(NodePage leaf)
    {
        long pages = 0;
        for (int i = 0; i < leaf.Count; i++)
        {
            if (leaf.IsLong(i))
                pages += FarPages(leaf.KeyRun(i));
            if ((leaf.ValueInfo(i) & NodePage.RunFlag) != 0)
                pages += FarPages(RunReference.FromEnd(leaf.Value(i)));
        }
        return pages;
    }

    private uint FarPages(RunReference run) => IsFar(run) ? run.PageCount(store.PageSizeBytes) : 0;

    private bool IsFar(RunReference run) => run.Page + run.PageCount(store.PageSizeBytes) > _target;

    private void Move(TreeTransaction transaction, byte[] key)
    {
        if (store.FreeList.FreeCount < FreePagesMin)
            return;
        transaction.Reader.Pin();
        transaction.MakeRoom();
        path.Descend(transaction, _tree, key);
        for (int depth = 0; transaction.RunPages > 0 && depth <= path.Depth; depth++)
            MoveRuns(transaction, path.Page(depth));
    }

    private void MoveRuns(TreeTransaction transaction, NodePage page)
    {
        for (int i = 0; i < page.Count; i++)
        {
            if (page.IsLong(i) && TryMove(transaction, page.KeyRun(i), out RunReference moved))
                page.SetKeyRun(i, moved);
            if (page.IsLeaf && (page.ValueInfo(i) & NodePage.RunFlag) != 0
                && TryMove(transaction, RunReference.FromEnd(page.Value(i)), out moved))
                page.SetRun(i, moved);
        }
    }

    private bool TryMove(TreeTransaction transaction, RunReference run, out RunReference moved)
    {
        moved = run;
        // The gaps before the target never take all runs, and a single one that stayed would keep the file as long as it is.
        if (_runPagesLeft <= 0 || !IsFar(run) || !transaction.TryMoveRun(ref moved, before: run.Page))
            return false;
        _runPagesLeft -= run.PageCount(store.PageSizeBytes);
        return true;
    }
}
