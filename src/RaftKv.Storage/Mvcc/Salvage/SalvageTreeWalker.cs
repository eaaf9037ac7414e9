using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Walks the readable parts of a damaged file's trees. It reports each unreadable page, with the key range and entry count from its parent.
/// </summary>
internal sealed unsafe class SalvageTreeWalker(PageFile file, List<StoreSalvageLoss> losses, PagePointer fragmentRoot = default)
{
    // A small cache is enough, because most lookups follow each other in order.
    private const int CacheSize = 1024;

    private readonly CachedPage[] _cache = new CachedPage[CacheSize];

    // A cached page. Its bytes are null if it is unreadable.
    private readonly record struct CachedPage(uint Page, byte[]? Bytes, string Reason);

    /// <summary>Receives an entry. The run is the value that the cell refers to, decompressed, or null if the value is inline.</summary>
    public delegate void EntryVisitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, byte[]? overflow);

    public PageFile File => file;

    /// <summary>Whether a root is readable. An empty tree counts as readable.</summary>
    public bool CanRead(PagePointer root, out string reason)
    {
        reason = "";
        return root.IsNone || TryLoad(root, -1, out reason) is not null;
    }

    public void Walk(StoreSalvagePart part, TreeRoot tree, EntryVisitor visit)
    {
        if (!tree.Root.IsNone)
            Visit(part, tree.Root, -1, tree.Count, [], [], visit);
    }

    // Visits a subtree. The bounds are the separators around its page, and an empty bound is unknown.
    private void Visit(StoreSalvagePart part, PagePointer pointer, int level, long entries, byte[] low, byte[] high, EntryVisitor visit)
    {
        if (TryLoad(pointer, level, out string defect) is not byte[] bytes)
        {
            ReportLoss(part, pointer.Page, entries, low, high, defect);
            return;
        }
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            for (int i = 0; i < page.Count; i++)
            {
                string reason = "";
                byte[]? key = i == 0 && !page.IsLeaf ? low : TryReadKey(page, i, out reason);
                byte[] end = i + 1 < page.Count ? TryReadKey(page, i + 1, out _) ?? high : high;
                if (!page.IsLeaf)
                    Visit(part, page.Child(i), page.Level - 1, page.SubtreeEntryCount(i), key ?? low, end, visit);
                else if (key is not null)
                    VisitEntry(part, page, i, key, visit);
                else
                    ReportLoss(part, page.GetKeyOverflow(i).Page, 1, low, end, reason);
                low = key is null ? low : page.IsLeaf ? [.. key, 0] : key;
            }
        }
    }

    private void VisitEntry(StoreSalvagePart part, NodePage page, int index, byte[] key, EntryVisitor visit)
    {
        ReadOnlySpan<byte> value = page.Value(index);
        if ((page.ValueLengthAndFlag(index) & NodePage.OverflowFlag) == 0)
            visit(key, value, null);
        else if (TryReadValue(page.GetValueReference(index), out (uint Page, string Reason) damage) is byte[] overflow)
            visit(key, value, overflow);
        else
            ReportLoss(part, damage.Page, 1, key, [.. key, 0], damage.Reason);
    }

    private byte[]? TryReadValue(ValueReference value, out (uint Page, string Reason) damage)
    {
        damage = (value.IsFragmented ? fragmentRoot.Page : value.Overflow.Page, "");
        try
        {
            byte[]? stored = value.IsFragmented ? TryReadFragments(value, ref damage) : TryReadOverflow(value.Overflow, out damage.Reason);
            if (stored is null || !value.IsCompressed)
                return stored;
            var plain = new byte[value.Length];
            TreeValueReader.Decompress(file, fragmentRoot, value, stored, plain);
            return plain;
        }
        catch (StorageCorruptException exception)
        {
            damage.Reason = exception.Message;
            return null;
        }
    }

    private byte[]? TryReadFragments(ValueReference value, ref (uint Page, string Reason) damage)
    {
        var stored = new byte[value.StoredLength];
        Span<byte> key = stackalloc byte[ValueFragmentTree.KeyBytes];
        for (int done = 0; done < stored.Length;)
        {
            ValueFragmentTree.WriteKey(key, value.Location + done);
            if (TryFind(fragmentRoot, key, out byte[]? fragment) is { } unreadable)
            {
                damage = unreadable;
                return null;
            }
            ValueFragmentTree.Verify(file, fragmentRoot, value, done, fragment?.Length ?? 0);
            fragment!.CopyTo(stored, done);
            done += fragment.Length;
        }
        return stored;
    }

    /// <summary>Looks up a key. The value is null if the tree does not contain the key.</summary>
    /// <returns>The unreadable page on the path and the reason, or null if the lookup succeeded.</returns>
    public (uint Page, string Reason)? TryFind(PagePointer pointer, ReadOnlySpan<byte> key, out byte[]? value)
    {
        value = null;
        for (int level = -1; !pointer.IsNone;)
        {
            ref CachedPage cached = ref _cache[pointer.Page % CacheSize];
            if (cached.Page != pointer.Page)
                cached = new CachedPage(pointer.Page, TryLoad(pointer, level, out string reason), reason);
            if (cached.Bytes is null)
                return (pointer.Page, cached.Reason);
            fixed (byte* address = cached.Bytes)
            {
                var page = new NodePage(address);
                if (page.IsLeaf)
                {
                    int index = page.LowerBound(key, file, out bool found);
                    value = found ? page.Value(index).ToArray() : null;
                    return null;
                }
                level = page.Level - 1;
                pointer = page.Child(page.FindChild(key, file));
            }
        }
        return null;
    }

    /// <summary>Reads a page, and checks its level unless that is -1. Returns null if the page is unreadable.</summary>
    public byte[]? TryLoad(PagePointer pointer, int level, out string reason)
    {
        var bytes = new byte[file.PageSizeBytes];
        try
        {
            file.Read(pointer.Page, pointer.Checksum, bytes);
        }
        catch (StorageException exception) when (exception is StorageCorruptException or StorageIoException)
        {
            reason = exception.Message;
            return null;
        }
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            reason = page.Validate(pointer.Page, bytes.Length) ?? "";
            if (reason.Length == 0 && level >= 0 && page.Level != level)
                reason = $"page {pointer.Page} has tree level {page.Level}, but level {level} was expected";
        }
        return reason.Length == 0 ? bytes : null;
    }

    private byte[]? TryReadOverflow(OverflowReference overflow, out string reason)
    {
        reason = "";
        if (overflow.Length < 0 || overflow.Length > file.File.Length - file.OffsetOf(overflow.Page))
        {
            reason = $"the file ends before the {overflow.Length} bytes of the value at page {overflow.Page}";
            return null;
        }
        var value = new byte[overflow.Length];
        try
        {
            file.Read(overflow.Page, overflow.Checksum, value);
            return value;
        }
        catch (StorageException exception) when (exception is StorageCorruptException or StorageIoException)
        {
            reason = exception.Message;
            return null;
        }
    }

    /// <summary>Records that a key's newest version was lost with a page. Consecutive keys from the same page are reported as one loss.</summary>
    public void ReportLostKey(uint page, ReadOnlySpan<byte> key, string reason)
    {
        byte[] end = [.. key, 0];
        if (losses.Count > 0 && losses[^1] is { Part: StoreSalvagePart.Keys } last && last.Page == page)
            losses[^1] = last with { EndKey = end, Entries = last.Entries + 1 };
        else
            ReportLoss(StoreSalvagePart.Keys, page, 1, key.ToArray(), end, reason);
    }

    private void ReportLoss(StoreSalvagePart part, uint page, long entries, byte[] low, byte[] high, string reason)
    {
        if (part == StoreSalvagePart.History)
        {
            // Trailing zeros in the low bound may be padding. If the high bound has a complete key, that key's earlier versions are in the lost
            // range.
            low = UserKey(low, out _).AsSpan().TrimEnd((byte)0).ToArray();
            high = UserKey(high, out bool isComplete);
            high = isComplete ? [.. high, 0] : high;
        }
        if (part == StoreSalvagePart.Changes)
            low = high = [];
        losses.Add(new StoreSalvageLoss(part, file.Name, file.OffsetOf(page), page, low, high, entries, reason));
    }

    // Decodes the user key from a separator, which may be truncated anywhere. Also reports whether the user key is complete.
    private static byte[] UserKey(ReadOnlySpan<byte> historyKey, out bool isComplete)
    {
        const int group = 8;
        var key = new List<byte>();
        isComplete = false;
        while (!isComplete && historyKey.Length > group)
        {
            byte mark = historyKey[group];
            isComplete = mark <= group;
            key.AddRange(historyKey[..Math.Min((int)mark, group)]);
            historyKey = historyKey[(group + 1)..];
        }
        if (!isComplete)
            key.AddRange(historyKey);
        return key.ToArray();
    }

    // Returns a key, or null if the overflow run of a long key is unreadable.
    private byte[]? TryReadKey(NodePage page, int index, out string reason)
    {
        reason = "";
        if (!page.IsLongKey(index))
            return page.Key(index, file);
        if (TryReadOverflow(page.GetKeyOverflow(index), out reason) is not byte[] overflow)
            return null;
        var key = new byte[page.KeyLength(index)];
        page.Prefix.CopyTo(key);
        page.Suffix(index).CopyTo(key.AsSpan(page.PrefixLength));
        overflow.CopyTo(key.AsSpan(key.Length - overflow.Length));
        return key;
    }
}
