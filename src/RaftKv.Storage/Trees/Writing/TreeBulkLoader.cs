using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Builds an empty tree bottom-up from ascending entries. Pages are filled completely and written sequentially. Nothing references them before
/// <see cref="Complete"/>.
/// </summary>
/// <remarks>It needs memory only for one page per level and for the write buffer, regardless of the load's size.</remarks>
internal sealed unsafe class TreeBulkLoader : IDisposable
{
    private readonly PageManager _pageManager;
    private readonly TreeTransaction _transaction;
    private readonly int _treeId;
    private readonly int _pageSizeBytes;
    private readonly NodePageBuilder _builder;
    private readonly List<BulkLoadPageBuffer> _openPagesByLevel = [];
    private readonly PageWriteCoalescer _writeCoalescer;
    private readonly byte[] _lastKey = new byte[TreeLimits.KeyBytesMax];
    private int _lastKeyLength;
    private (byte[] Key, byte[] Run) _leafSeparator = ([], []);    // the separator between the open leaf and the previous leaf
    private ClosedPage _lastClosedPage;

    private readonly record struct ClosedPage(PagePointer Pointer, long SubtreeSummary, byte[] Key, byte[] KeyOverflow);

    public TreeBulkLoader(PageManager pageManager, TreeTransaction transaction, int treeId)
    {
        Invariant.Check(transaction.Trees[treeId].Root.IsNone);
        _pageManager = pageManager;
        _transaction = transaction;
        _treeId = treeId;
        _pageSizeBytes = pageManager.PageSizeBytes;
        _builder = new NodePageBuilder(_pageSizeBytes, 1);
        _writeCoalescer = new PageWriteCoalescer(pageManager.File);
    }

    /// <summary>Entries added so far.</summary>
    public long EntryCount { get; private set; }

    /// <summary>The last key added.</summary>
    public ReadOnlySpan<byte> LastKey => _lastKey.AsSpan(0, _lastKeyLength);

    /// <summary>
    /// Adds an entry whose key is greater than the last key. <paramref name="isOverflow"/> means that the value ends with a run reference.
    /// <paramref name="beginsLeaf"/> closes the open leaf even if the entry would fit.
    /// </summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isOverflow, bool beginsLeaf = false)
    {
        Invariant.Check(EntryCount == 0 || key.SequenceCompareTo(LastKey) > 0);
        Span<byte> overflowReference = stackalloc byte[OverflowReference.SizeBytes];
        ReadOnlySpan<byte> inlineKey = SplitLongKey(key, ref overflowReference);
        int lengthAndFlag = value.Length | (isOverflow ? NodePage.ValueOverflowFlag : 0);
        BulkLoadPageBuffer leaf = GetLevelBuffer(0);
        if ((beginsLeaf && EntryCount > 0) || !leaf.TryAdd(inlineKey, overflowReference, value, lengthAndFlag))
        {
            ClosePage(0);
            StartNextLeaf(key);
            Invariant.Check(leaf.TryAdd(inlineKey, overflowReference, value, lengthAndFlag));
        }
        key.CopyTo(_lastKey);
        _lastKeyLength = key.Length;
        EntryCount++;
    }

    /// <summary>Closes the open pages, and sets the tree's root in the transaction.</summary>
    public void Complete()
    {
        if (EntryCount == 0)
            return;
        PagePointer root = default;
        for (int level = 0; level < _openPagesByLevel.Count; level++)
        {
            ClosePage(level);
            root = _lastClosedPage.Pointer;
            if (level + 1 < _openPagesByLevel.Count)
                AddClosedPageToParent(level);
        }
        _writeCoalescer.WriteStagedPages();
        _transaction.Trees[_treeId] = new TreeRoot(root, EntryCount);
    }

    // Returns the inline part of a key, and writes any remainder to an overflow run. The reference is empty if there is no remainder.
    private ReadOnlySpan<byte> SplitLongKey(ReadOnlySpan<byte> key, ref Span<byte> overflowReference)
    {
        if (key.Length <= TreeLimits.InlineKeyBytesMax(_pageSizeBytes))
        {
            overflowReference = default;
            return key;
        }
        int length = TreeLimits.LongKeyInlineBytes(_pageSizeBytes);
        _transaction.WriteOverflow(key[length..]).Write(overflowReference);
        return key[..length];
    }

    private BulkLoadPageBuffer GetLevelBuffer(int level)
    {
        while (_openPagesByLevel.Count <= level)
            _openPagesByLevel.Add(new BulkLoadPageBuffer(_openPagesByLevel.Count, _pageSizeBytes));
        return _openPagesByLevel[level];
    }

    // Adds the closed leaf to its branch, and computes the shortest separator for the next leaf.
    private void StartNextLeaf(ReadOnlySpan<byte> key)
    {
        AddClosedPageToParent(0);
        Span<byte> overflowReference = stackalloc byte[OverflowReference.SizeBytes];
        // As in TreeNodeSplitter, a shortened key could fall inside the last fragment of the closed leaf.
        ReadOnlySpan<byte> separator = _treeId == MetaPage.FragmentTreeId ? key : key[..(key.CommonPrefixLength(LastKey) + 1)];
        ReadOnlySpan<byte> inlineKey = SplitLongKey(separator, ref overflowReference);
        _leafSeparator = (inlineKey.ToArray(), overflowReference.ToArray());
    }

    private void AddClosedPageToParent(int level)
    {
        ClosedPage closedPage = _lastClosedPage;
        byte* payload = stackalloc byte[NodePage.BranchCellHeaderBytes];
        NodePageBuilder.WriteChildPayload(payload, closedPage.Pointer, closedPage.SubtreeSummary);
        var childPayload = new ReadOnlySpan<byte>(payload, NodePage.BranchCellHeaderBytes);
        BulkLoadPageBuffer branch = GetLevelBuffer(level + 1);
        if (branch.TryAdd(closedPage.Key, closedPage.KeyOverflow, childPayload, 0))
            return;
        ClosePage(level + 1);
        AddClosedPageToParent(level + 1);
        Invariant.Check(branch.TryAdd(closedPage.Key, closedPage.KeyOverflow, childPayload, 0));
    }

    private void ClosePage(int level)
    {
        BulkLoadPageBuffer openPage = _openPagesByLevel[level];
        _pageManager.SpaceAllocator.EnsureSpace(1, mayUseReserve: false);
        uint pageNumber = _pageManager.FreeList.TakePage();
        _transaction.CreatedPages.Add(pageNumber);
        NodePage stagedPage = _writeCoalescer.Stage(pageNumber);
        _builder.Build(stagedPage, openPage.Entries, pageNumber, level, _transaction.Id);
        var pointer = new PagePointer(pageNumber, PageChecksum.Compute(new ReadOnlySpan<byte>(stagedPage.StartAddress, _pageSizeBytes)));
        (byte[] key, byte[] overflow) = level == 0 ? _leafSeparator : KeyOf(openPage.FirstEntry);
        _lastClosedPage = new ClosedPage(pointer, stagedPage.ComputeSubtreeSummary(), key, overflow);
        openPage.Clear();
    }

    private static (byte[] Key, byte[] Run) KeyOf(in TreeNodeEntry entry)
    {
        var storedKey = new byte[entry.StoredKeyLength(0)];
        fixed (byte* keyPointer = storedKey)
            entry.CopyStoredKey(0, keyPointer);
        return (storedKey[..entry.InlineKeyLength], storedKey[entry.InlineKeyLength..]);
    }

    public void Dispose()
    {
        foreach (BulkLoadPageBuffer openPage in _openPagesByLevel)
            openPage.Dispose();
        _builder.Dispose();
        _writeCoalescer.Dispose();
    }
}
