using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Verifies trees page by page: checksums against the file's bytes, levels, key order within and across pages, and that no page is reachable twice.
/// It collects defects instead of throwing.
/// </summary>
internal sealed unsafe class TreeChecker(TreeStore store, PageReader reader, uint pageCount)
{
    public const int DefectsMax = 100;

    private readonly byte[] _buffer = GC.AllocateArray<byte>(store.PageSizeBytes, pinned: true);
    private readonly byte[] _runBuffer = new byte[1 << 16];
    private readonly FragmentLedger _ledger = new();
    private PagePointer? _fragments;     // the root of the fragment tree, if that tree is intact
    private byte[] _value = [];
    private long _runCount;

    public List<string> Defects { get; } = [];

    /// <summary>Called for each page found, with the count so far.</summary>
    public Action<long>? PageReached { get; set; }

    /// <summary>Pages found so far.</summary>
    public PageBitmap Reached { get; } = NewBitmap(pageCount);

    /// <summary>Checks all trees of one state, and their values.</summary>
    public void Check(TreeRoot[] trees)
    {
        Check(MetaPage.FragmentTree, trees[MetaPage.FragmentTree]);
        // A damaged page of fragments is reported once, and not again for each value in it.
        _fragments = Defects.Count == 0 ? trees[MetaPage.FragmentTree].Root : null;
        for (int tree = 0; tree < MetaPage.TreeCount; tree++)
            Check(tree, trees[tree]);
        if (!_ledger.IsBalanced && Defects.Count == 0)
            Report($"the fragments hold {_ledger.StoredBytes} bytes, but values refer to {_ledger.ReferencedBytes} bytes");
    }

    private void Check(int tree, TreeRoot root)
    {
        long count = 0;
        if (!root.Root.IsNone)
            count = CheckPage(tree, root.Root, -1, null, null);
        if (count != root.Count && Defects.Count == 0)
            Report($"tree {tree} holds {count} entries but its root says {root.Count}");
    }

    public void MarkReached(uint page, string source)
    {
        if (page < store.File.FirstPage || page >= pageCount)
            Report($"{source} leads to page {page}, outside of the file");
        else if (Reached[page])
            Report($"page {page} is used twice, the second time by {source}");
        else
            Mark(page);
    }

    public void Report(string defect)
    {
        if (Defects.Count < DefectsMax)
            Defects.Add(defect);
    }

    private void Mark(uint page)
    {
        Reached.Set(page);
        PageReached?.Invoke(Reached.Count);
    }

    private static PageBitmap NewBitmap(uint pageCount) => new(pageCount);

    // Returns the number of entries below. Bounds are the separators around the page: low inclusive, high exclusive.
    private long CheckPage(int tree, PagePointer pointer, int level, byte[]? low, byte[]? high)
    {
        int defectsBefore = Defects.Count;
        MarkReached(pointer.Page, $"tree {tree}");
        if (Defects.Count > defectsBefore || Load(pointer) is not byte[] bytes)
            return 0;
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            if (level >= 0 && page.Level != level)
            {
                Report($"page {pointer.Page} has tree level {page.Level}, but level {level} was expected");
                return 0;
            }
            CheckOrder(page, pointer.Page, low, high);
            if (!page.IsLeaf)
                return CheckBranch(tree, page, low, high);
            return tree == MetaPage.FragmentTree ? CheckFragments(page, high) : CheckLeaf(page);
        }
    }

    private long CheckLeaf(NodePage page)
    {
        for (int i = 0; i < page.Count; i++)
        {
            CheckKeyRun(page, i);
            if ((page.ValueInfo(i) & NodePage.RunFlag) != 0)
                CheckValue(page.Number, page.Reference(i));
        }
        return page.Count;
    }

    private long CheckFragments(NodePage page, byte[]? high)
    {
        Span<byte> end = stackalloc byte[Fragments.KeyBytes];
        for (int i = 0; i < page.Count; i++)
        {
            if (page.KeyLength(i) != Fragments.KeyBytes || page.HasRun(i))
            {
                Report($"page {page.Number} has an entry at slot {i} that is not a fragment");
                continue;
            }
            long position = Fragments.PositionOf(page, i, store.File);
            _ledger.AddFragment(position, page.Value(i).Length);
            Fragments.WriteKey(end, position + page.Value(i).Length);
        }
        if (high is not null && end.SequenceCompareTo(high) > 0)
            Report($"the last fragment of page {page.Number} extends into the range of the next page");
        return page.Count;
    }

    private void CheckValue(uint owner, ValueReference value)
    {
        int defectsBefore = Defects.Count;
        if (value.IsFragments)
        {
            _runCount++;
            _ledger.AddReference(value.Location, value.StoredLength);
        }
        else
        {
            CheckRun("a value", owner, value.Run);
        }
        if (!value.IsCompressed || Defects.Count > defectsBefore || (value.IsFragments && _fragments is null))
            return;
        try
        {
            TreeValue.Read(reader, _fragments.GetValueOrDefault(), value, Scratch.Reserve(ref _value, value.Length));
        }
        catch (StorageException exception) when (IsUnreadable(exception))
        {
            Report(exception.Message);
        }
        finally
        {
            reader.Unpin();
        }
    }

    private long CheckBranch(int tree, NodePage page, byte[]? low, byte[]? high)
    {
        long count = 0;
        for (int i = 0; i < page.Count && Defects.Count < DefectsMax; i++)
        {
            CheckKeyRun(page, i);
            byte[]? from = i == 0 ? low : KeyOf(page, i);
            byte[]? to = i + 1 < page.Count ? KeyOf(page, i + 1) : high;
            long runs = _runCount;
            long childEntries = CheckPage(tree, page.Child(i), page.Level - 1, from, to);
            if (childEntries != page.ChildCount(i) && Defects.Count == 0)
                Report($"page {page.Number} counts {page.ChildCount(i)} entries below slot {i} but there are {childEntries}");
            if (page.IsRunFree(i) && _runCount > runs)
                Report($"page {page.Number} marks the subtree at slot {i} as having no overflow pages, but it has some");
            count += childEntries;
        }
        return count;
    }

    private void CheckOrder(NodePage page, uint number, byte[]? low, byte[]? high)
    {
        byte[]? last = low;
        bool first = true;
        for (int i = page.IsLeaf ? 0 : 1; i < page.Count; i++)
        {
            if (KeyOf(page, i) is not byte[] key)
                continue;
            int order = last is null ? 1 : key.AsSpan().SequenceCompareTo(last);
            if (order < 0 || (order == 0 && !first) || (high is not null && key.AsSpan().SequenceCompareTo(high) >= 0))
            {
                Report($"page {number} has its keys out of order at slot {i}");
                return;
            }
            last = key;
            first = false;
        }
    }

    private void CheckKeyRun(NodePage page, int index)
    {
        if (page.IsLongKey(index))
            CheckRun("a key", page.Number, page.KeyRun(index));
    }

    private void CheckRun(string source, uint owner, RunReference run)
    {
        _runCount++;
        uint pages = run.PageCount(store.PageSizeBytes);
        for (uint i = 0; i < pages && Defects.Count < DefectsMax; i++)
            MarkReached(run.Page + i, $"{source} of page {owner}");
        uint running = uint.MaxValue;
        try
        {
            for (long done = 0; done < run.Length; done += _runBuffer.Length)
            {
                Span<byte> part = _runBuffer.AsSpan(0, (int)Math.Min(_runBuffer.Length, run.Length - done));
                store.File.ReadUnchecked(store.File.OffsetOf(run.Page) + done, part);
                running = PageChecksum.Append(running, part);
            }
        }
        catch (StorageException exception) when (IsUnreadable(exception))
        {
            Report(exception.Message);
            return;
        }
        if (PageChecksum.Finish(running) != run.Checksum)
            Report(store.File.Corrupt(run.Page, $"{source} of page {owner} fails its checksum").Message);
    }

    // Loads a page from the file, or from memory if it has not been written yet.
    private byte[]? Load(PagePointer pointer)
    {
        byte[] bytes = _buffer.AsSpan().ToArray();
        reader.Pin();
        try
        {
            if (store.Cache.Checksums.NeedsWriting(pointer.Page))
                new ReadOnlySpan<byte>(reader.Get(pointer).Start, bytes.Length).CopyTo(bytes);
            else
                store.File.Read(pointer.Page, store.Cache.Checksums.ChecksumOf(pointer), bytes);
            fixed (byte* address = bytes)
            {
                if (new NodePage(address).Validate(pointer.Page, bytes.Length) is not string defect)
                    return bytes;
                Report(store.File.Corrupt(pointer.Page, defect).Message);
            }
        }
        catch (StorageException exception) when (IsUnreadable(exception))
        {
            Report(exception.Message);
        }
        finally
        {
            reader.Unpin();
        }
        return null;
    }

    // Returns a key, or null if its overflow run is unreadable. The check of the run reports that defect.
    private byte[]? KeyOf(NodePage page, int index)
    {
        try
        {
            return page.Key(index, store.File);
        }
        catch (StorageException exception) when (IsUnreadable(exception))
        {
            return null;
        }
    }

    // Whether an exception indicates damage. A full cache or a failed store does not.
    private static bool IsUnreadable(StorageException exception) => exception is StorageCorruptException or StorageIoException;
}
