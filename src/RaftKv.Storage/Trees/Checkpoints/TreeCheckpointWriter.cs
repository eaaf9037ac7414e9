using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Writes a root's dirty pages level by level from the leaves up, in page order, and combines adjacent pages into one write. Each page is copied
/// before its children's checksums are filled in, because readers are using the original.
/// </summary>
/// <remarks>Spilled branches are read back one by one, sealed, and rewritten in place.</remarks>
internal sealed unsafe class TreeCheckpointWriter : IDisposable
{
    // The size of each writeback. One writeback is in flight while the next is collected. Writing everything back at once blocks the log's flush and
    // all writers, and was measured to double the worst latency.
    private const int WriteBackIntervalBytes = 2 << 20;

    private readonly PageFile _file;
    private readonly TreePageCache _cache;
    private readonly PageReader _reader;
    private readonly PageWriteCoalescer _writeCoalescer;
    private readonly List<List<uint>> _dirtyPagesByLevel = [];
    private readonly List<PagePointer> _childStack = [];     // a stack of the children of the branches on the current path

    public TreeCheckpointWriter(PageFile file, TreePageCache cache, PageReader reader)
    {
        _file = file;
        _cache = cache;
        _reader = reader;
        _writeCoalescer = new PageWriteCoalescer(file, cache.PendingChecksums.MarkWritten);
    }

    /// <summary>Makes a state durable: its pages first, then the meta page that references them.</summary>
    /// <param name="input">The state.</param>
    /// <param name="sequence">The checkpoint's number.</param>
    public MetaPage Write(CheckpointInput input, long sequence)
    {
        // Write back one range at a time, so that log flushes can run in between.
        foreach ((uint first, uint last) in input.WrittenRanges)
            _file.BeginWriteBack(first, last);
        TreeRoot[] trees = WriteTrees(input.State);
        PagePointer freeListHead = FreeListCodec.WriteChain(_file, FreeListCodec.Encode(input.FreePages), input.FreeListPages.ToArray());
        _file.Flush();
        var meta = new MetaPage
        {
            PageSizeBytes = _file.PageSizeBytes,
            CheckpointSequence = sequence,
            TransactionId = input.State.TransactionId,
            PageCount = input.PageCount,
            FreeListHead = freeListHead,
            Trees = trees,
            MetaFields = input.State.MetaFields,
        };
        StoreFileMetaPages.WriteMeta(_file.StorageFile, meta);
        _file.Flush();
        return meta;
    }

    // Writes the trees' dirty pages and returns the roots with their checksums.
    private TreeRoot[] WriteTrees(CommittedTreeState state)
    {
        _childStack.Clear();
        _dirtyPagesByLevel.ForEach(levelPages => levelPages.Clear());
        _reader.Pin();
        try
        {
            foreach (TreeRoot tree in state.Trees)
                CollectDirtyPages(tree.Root, -1);
            for (int level = 0; level < _dirtyPagesByLevel.Count; level++)
                WriteLevel(_dirtyPagesByLevel[level], isBranchLevel: level > 0);
            _reader.Pin();
            var trees = (TreeRoot[])state.Trees.Clone();
            for (int i = 0; i < trees.Length; i++)
                trees[i] = trees[i] with { Root = WithChecksum(trees[i].Root) };
            return trees;
        }
        finally
        {
            _writeCoalescer.DiscardStagedPages();    // after an exception, the next checkpoint must not write these pages
            _reader.Unpin();
        }
    }

    private PagePointer WithChecksum(PagePointer pointer)
        => pointer.IsNone ? pointer : pointer with { Checksum = _cache.PendingChecksums.ChecksumOf(pointer) };

    // Collects the pages to write. A clean page was written after its whole subtree, so the walk stops there. A pointer has a checksum only if its
    // page is clean. Level -1 means unknown.
    private void CollectDirtyPages(PagePointer pointer, int level)
    {
        if (pointer.IsNone || pointer.Checksum != 0 || !_cache.PendingChecksums.NeedsCheckpointWrite(pointer.PageNumber))
            return;
        int firstChildIndex = _childStack.Count;
        if (level != 0)
            level = PushChildren(pointer);
        int endChildIndex = _childStack.Count;
        while (_dirtyPagesByLevel.Count <= level)
            _dirtyPagesByLevel.Add([]);
        _dirtyPagesByLevel[level].Add(pointer.PageNumber);
        for (int i = firstChildIndex; i < endChildIndex; i++)
            CollectDirtyPages(_childStack[i], level - 1);
        _childStack.RemoveRange(firstChildIndex, endChildIndex - firstChildIndex);
    }

    private int PushChildren(PagePointer pointer)
    {
        _reader.Pin();
        NodePage page = _reader.GetPage(pointer);
        for (int i = 0; !page.IsLeaf && i < page.CellCount; i++)
            _childStack.Add(page.Child(i));
        return page.Level;
    }

    private void WriteLevel(List<uint> pages, bool isBranchLevel)
    {
        pages.Sort();
        int pagesPerWriteBack = WriteBackIntervalBytes / _cache.PageSizeBytes;
        for (int i = 0; i < pages.Count; i++)
        {
            if (i > 0 && i % pagesPerWriteBack == 0)
            {
                _writeCoalescer.WriteStagedPages();
                _file.BeginWriteBack(pages[i - pagesPerWriteBack], pages[i - 1]);
            }
            // A spilled branch is dirty again while it is staged, and the staging buffer may hold more pages than the cache can spare.
            if (isBranchLevel && _cache.DirtyPages.IsOverLimit)
                _writeCoalescer.WriteStagedPages();
            StagePageForWrite(pages[i]);
        }
        _writeCoalescer.WriteStagedPages();
    }

    private void StagePageForWrite(uint page)
    {
        NodePage copy = _writeCoalescer.Stage(page);
        _reader.Pin();
        NodePage original;
        do
            original = _reader.GetPage(new PagePointer(page, 0));
        while (!_cache.TryMarkDirty(page, original.StartAddress, isWriterChange: false));
        Buffer.MemoryCopy(original.StartAddress, copy.StartAddress, _cache.PageSizeBytes, _cache.PageSizeBytes);
        bool hasChildChecksums = true;
        for (int i = 0; !copy.IsLeaf && i < copy.CellCount; i++)
        {
            PagePointer child = copy.Child(i);
            hasChildChecksums &= child.Checksum != 0;
            child = WithChecksum(child);
            Invariant.Check(child.Checksum != 0);
            copy.SetChild(i, child);
        }
        if (!hasChildChecksums)
            _cache.PendingChecksums.ReplaceWithChecksummedCopy(page, copy, _reader.Slot);
        // Unpin, because a disk write may follow, and an access must not last that long.
        _reader.Unpin();
    }

    public void Dispose()
    {
        ReaderRegistry.ReleaseSlot(_reader.Slot);
        _writeCoalescer.Dispose();
    }
}
