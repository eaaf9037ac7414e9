using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Verifies trees page by page: checksums against the file's bytes, levels, key order within and across pages, and that no page is reachable twice.
/// It collects defects instead of throwing.
/// </summary>
internal sealed unsafe class TreeChecker(TreeStore store, PageReader reader, uint pageCount)
{
    public const int DefectsMax = 100;

    private readonly byte[] _pageBuffer = GC.AllocateArray<byte>(store.PageSizeBytes, pinned: true);
    private readonly byte[] _overflowBuffer = new byte[1 << 16];
    private readonly FragmentCoverageChecker _fragmentCoverage = new();
    private PagePointer? _fragmentRoot;     // the root of the fragment tree, if that tree is intact
    private byte[] _valueBuffer = [];
    private long _overflowCount;

    public List<string> Defects { get; } = [];

    /// <summary>Called for each page found, with the count so far.</summary>
    public Action<long>? OnPageReached { get; set; }

    /// <summary>Pages found so far.</summary>
    public PageBitmap ReachedPages { get; } = NewBitmap(pageCount);

    /// <summary>Checks all trees of one state, and their values.</summary>
    public void Check(TreeRoot[] trees)
    {
        Check(MetaPage.FragmentTreeId, trees[MetaPage.FragmentTreeId]);
        // A damaged page of fragments is reported once, and not again for each value in it.
        _fragmentRoot = Defects.Count == 0 ? trees[MetaPage.FragmentTreeId].Root : null;
        for (int treeId = 0; treeId < MetaPage.UserTreeCount; treeId++)
            Check(treeId, trees[treeId]);
        if (!_fragmentCoverage.FragmentsMatchReferences && Defects.Count == 0)
            ReportDefect($"the fragments hold {_fragmentCoverage.StoredBytes} bytes, but values refer to {_fragmentCoverage.ReferencedBytes} bytes");
    }

    private void Check(int treeId, TreeRoot root)
    {
        long entryCount = 0;
        if (!root.Root.IsNone)
            entryCount = CheckPage(treeId, root.Root, -1, null, null);
        if (entryCount != root.EntryCount && Defects.Count == 0)
            ReportDefect($"tree {treeId} holds {entryCount} entries but its root says {root.EntryCount}");
    }

    public void MarkReached(uint page, string referrer)
    {
        if (page < store.File.FirstDataPageNumber || page >= pageCount)
            ReportDefect($"{referrer} leads to page {page}, outside of the file");
        else if (ReachedPages[page])
            ReportDefect($"page {page} is used twice, the second time by {referrer}");
        else
            SetReachedBit(page);
    }

    public void ReportDefect(string defect)
    {
        if (Defects.Count < DefectsMax)
            Defects.Add(defect);
    }

    private void SetReachedBit(uint page)
    {
        ReachedPages.Set(page);
        OnPageReached?.Invoke(ReachedPages.SetBitCount);
    }

    private static PageBitmap NewBitmap(uint pageCount) => new(pageCount);

    // Returns the number of entries below. Bounds are the separators around the page: low inclusive, high exclusive.
    private long CheckPage(int treeId, PagePointer pointer, int expectedLevel, byte[]? lowKey, byte[]? highKey)
    {
        int defectsBefore = Defects.Count;
        MarkReached(pointer.PageNumber, $"tree {treeId}");
        if (Defects.Count > defectsBefore || TryLoadPage(pointer) is not byte[] bytes)
            return 0;
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            if (expectedLevel >= 0 && page.Level != expectedLevel)
            {
                ReportDefect($"page {pointer.PageNumber} has tree level {page.Level}, but level {expectedLevel} was expected");
                return 0;
            }
            CheckKeyOrder(page, pointer.PageNumber, lowKey, highKey);
            if (!page.IsLeaf)
                return CheckBranch(treeId, page, lowKey, highKey);
            return treeId == MetaPage.FragmentTreeId ? CheckFragments(page, highKey) : CheckLeaf(page);
        }
    }

    private long CheckLeaf(NodePage page)
    {
        for (int i = 0; i < page.CellCount; i++)
        {
            CheckKeyOverflow(page, i);
            if ((page.ValueLengthAndFlag(i) & NodePage.ValueOverflowFlag) != 0)
                CheckValue(page.PageNumber, page.GetValueReference(i));
        }
        return page.CellCount;
    }

    private long CheckFragments(NodePage page, byte[]? highKey)
    {
        Span<byte> endKey = stackalloc byte[ValueFragmentTree.KeyBytes];
        for (int i = 0; i < page.CellCount; i++)
        {
            if (page.KeyLength(i) != ValueFragmentTree.KeyBytes || page.CellHasOverflow(i))
            {
                ReportDefect($"page {page.PageNumber} has an entry at slot {i} that is not a fragment");
                continue;
            }
            long position = ValueFragmentTree.PositionOf(page, i, store.File);
            _fragmentCoverage.AddFragment(position, page.Value(i).Length);
            ValueFragmentTree.WriteKey(endKey, position + page.Value(i).Length);
        }
        if (highKey is not null && endKey.SequenceCompareTo(highKey) > 0)
            ReportDefect($"the last fragment of page {page.PageNumber} extends into the range of the next page");
        return page.CellCount;
    }

    private void CheckValue(uint ownerPage, OutOfCellValueReference valueReference)
    {
        int defectsBefore = Defects.Count;
        if (valueReference.IsFragmented)
        {
            _overflowCount++;
            _fragmentCoverage.AddReference(valueReference.Location, valueReference.StoredLength);
        }
        else
        {
            CheckOverflow("a value", ownerPage, valueReference.Overflow);
        }
        if (!valueReference.IsCompressed || Defects.Count > defectsBefore || (valueReference.IsFragmented && _fragmentRoot is null))
            return;
        try
        {
            TreeValueReader.ReadOutOfCellValue(
                reader, _fragmentRoot.GetValueOrDefault(), valueReference,
                ScratchBuffer.EnsureCapacity(ref _valueBuffer, valueReference.UncompressedLength));
        }
        catch (StorageException exception) when (IndicatesDamage(exception))
        {
            ReportDefect(exception.Message);
        }
        finally
        {
            reader.Unpin();
        }
    }

    private long CheckBranch(int treeId, NodePage page, byte[]? lowKey, byte[]? highKey)
    {
        long entryCount = 0;
        for (int i = 0; i < page.CellCount && Defects.Count < DefectsMax; i++)
        {
            CheckKeyOverflow(page, i);
            byte[]? childLowKey = i == 0 ? lowKey : TryReadKey(page, i);
            byte[]? childHighKey = i + 1 < page.CellCount ? TryReadKey(page, i + 1) : highKey;
            long overflowCountBefore = _overflowCount;
            long childEntryCount = CheckPage(treeId, page.Child(i), page.Level - 1, childLowKey, childHighKey);
            if (childEntryCount != page.SubtreeEntryCount(i) && Defects.Count == 0)
                ReportDefect($"page {page.PageNumber} counts {page.SubtreeEntryCount(i)} entries below slot {i} but there are {childEntryCount}");
            if (page.SubtreeHasNoOverflow(i) && _overflowCount > overflowCountBefore)
                ReportDefect($"page {page.PageNumber} marks the subtree at slot {i} as having no overflow pages, but it has some");
            entryCount += childEntryCount;
        }
        return entryCount;
    }

    private void CheckKeyOrder(NodePage page, uint pageNumber, byte[]? lowKey, byte[]? highKey)
    {
        byte[]? previousKey = lowKey;
        bool isFirstKey = true;
        for (int i = page.IsLeaf ? 0 : 1; i < page.CellCount; i++)
        {
            if (TryReadKey(page, i) is not byte[] key)
                continue;
            int comparison = previousKey is null ? 1 : key.AsSpan().SequenceCompareTo(previousKey);
            if (comparison < 0 || (comparison == 0 && !isFirstKey) || (highKey is not null && key.AsSpan().SequenceCompareTo(highKey) >= 0))
            {
                ReportDefect($"page {pageNumber} has its keys out of order at slot {i}");
                return;
            }
            previousKey = key;
            isFirstKey = false;
        }
    }

    private void CheckKeyOverflow(NodePage page, int index)
    {
        if (page.IsLongKey(index))
            CheckOverflow("a key", page.PageNumber, page.GetKeyOverflow(index));
    }

    private void CheckOverflow(string referrer, uint ownerPage, OverflowReference overflow)
    {
        _overflowCount++;
        uint overflowPageCount = overflow.PageCount(store.PageSizeBytes);
        for (uint i = 0; i < overflowPageCount && Defects.Count < DefectsMax; i++)
            MarkReached(overflow.FirstPageNumber + i, $"{referrer} of page {ownerPage}");
        uint runningChecksum = uint.MaxValue;
        try
        {
            for (long checkedBytes = 0; checkedBytes < overflow.Length; checkedBytes += _overflowBuffer.Length)
            {
                Span<byte> chunk = _overflowBuffer.AsSpan(0, (int)Math.Min(_overflowBuffer.Length, overflow.Length - checkedBytes));
                store.File.ReadUnchecked(store.File.OffsetOf(overflow.FirstPageNumber) + checkedBytes, chunk);
                runningChecksum = PageChecksum.Append(runningChecksum, chunk);
            }
        }
        catch (StorageException exception) when (IndicatesDamage(exception))
        {
            ReportDefect(exception.Message);
            return;
        }
        if (PageChecksum.Finish(runningChecksum) != overflow.Checksum)
            ReportDefect(store.File.ReportCorruption(overflow.FirstPageNumber, $"{referrer} of page {ownerPage} fails its checksum").Message);
    }

    // Loads a page from the file, or from memory if it has not been written yet.
    private byte[]? TryLoadPage(PagePointer pointer)
    {
        byte[] bytes = _pageBuffer.AsSpan().ToArray();
        reader.Pin();
        try
        {
            if (store.Cache.PendingChecksums.NeedsCheckpointWrite(pointer.PageNumber))
                new ReadOnlySpan<byte>(reader.GetPage(pointer).StartAddress, bytes.Length).CopyTo(bytes);
            else
                store.File.Read(pointer.PageNumber, store.Cache.PendingChecksums.ChecksumOf(pointer), bytes);
            fixed (byte* address = bytes)
            {
                if (new NodePage(address).Validate(pointer.PageNumber, bytes.Length) is not string defect)
                    return bytes;
                ReportDefect(store.File.ReportCorruption(pointer.PageNumber, defect).Message);
            }
        }
        catch (StorageException exception) when (IndicatesDamage(exception))
        {
            ReportDefect(exception.Message);
        }
        finally
        {
            reader.Unpin();
        }
        return null;
    }

    // Returns a key, or null if its overflow run is unreadable. The check of the run reports that defect.
    private byte[]? TryReadKey(NodePage page, int index)
    {
        try
        {
            return page.Key(index, store.File);
        }
        catch (StorageException exception) when (IndicatesDamage(exception))
        {
            return null;
        }
    }

    // Whether an exception indicates damage. A full cache or a failed store does not.
    private static bool IndicatesDamage(StorageException exception) => exception is StorageCorruptException or StorageIoException;
}
