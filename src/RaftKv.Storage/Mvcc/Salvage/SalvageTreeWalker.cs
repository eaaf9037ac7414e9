using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Walks the readable parts of a damaged file's trees. It reports each unreadable page, with the key range and entry count from its parent.
/// </summary>
internal sealed unsafe class SalvageTreeWalker(PageFile file, List<StoreSalvageLoss> losses, PagePointer fragmentRoot = default)
{
    // A small cache is enough, because most lookups follow each other in order.
    private const int CachedPagesMax = 1024;

    private readonly CachedPage[] _cache = new CachedPage[CachedPagesMax];

    // A cached page. Its bytes are null if it is unreadable.
    private readonly record struct CachedPage(uint PageNumber, byte[]? Bytes, string UnreadableReason);

    /// <summary>Receives an entry. The run is the value that the cell refers to, decompressed, or null if the value is inline.</summary>
    public delegate void EntryVisitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, byte[]? overflow);

    public PageFile File => file;

    /// <summary>Whether a root is readable. An empty tree counts as readable.</summary>
    public bool CanRead(PagePointer root, out string reason)
    {
        reason = "";
        return root.IsNone || TryLoadPage(root, -1, out reason) is not null;
    }

    public void Walk(StoreSalvagePart part, TreeRoot tree, EntryVisitor visit)
    {
        if (!tree.Root.IsNone)
            VisitSubtree(part, tree.Root, -1, tree.EntryCount, [], [], visit);
    }

    // Visits a subtree. The bounds are the separators around its page, and an empty bound is unknown.
    private void VisitSubtree(
        StoreSalvagePart part, PagePointer pointer, int expectedLevel, long entryCount, byte[] lowKey, byte[] highKey, EntryVisitor visit)
    {
        if (TryLoadPage(pointer, expectedLevel, out string defect) is not byte[] bytes)
        {
            ReportLoss(part, pointer.PageNumber, entryCount, lowKey, highKey, defect);
            return;
        }
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            for (int i = 0; i < page.CellCount; i++)
            {
                string reason = "";
                byte[]? key = i == 0 && !page.IsLeaf ? lowKey : TryReadKey(page, i, out reason);
                byte[] endKey = i + 1 < page.CellCount ? TryReadKey(page, i + 1, out _) ?? highKey : highKey;
                if (!page.IsLeaf)
                    VisitSubtree(part, page.Child(i), page.Level - 1, page.SubtreeEntryCount(i), key ?? lowKey, endKey, visit);
                else if (key is not null)
                    VisitEntry(part, page, i, key, visit);
                else
                    ReportLoss(part, page.GetKeyOverflow(i).FirstPageNumber, 1, lowKey, endKey, reason);
                lowKey = key is null ? lowKey : page.IsLeaf ? [.. key, 0] : key;
            }
        }
    }

    private void VisitEntry(StoreSalvagePart part, NodePage page, int index, byte[] key, EntryVisitor visit)
    {
        ReadOnlySpan<byte> value = page.Value(index);
        if ((page.ValueLengthAndFlag(index) & NodePage.ValueOverflowFlag) == 0)
            visit(key, value, null);
        else if (TryReadValue(page.GetValueReference(index), out (uint Page, string Reason) damage) is byte[] overflowValue)
            visit(key, value, overflowValue);
        else
            ReportLoss(part, damage.Page, 1, key, [.. key, 0], damage.Reason);
    }

    private byte[]? TryReadValue(OutOfCellValueReference valueReference, out (uint Page, string Reason) damage)
    {
        damage = (valueReference.IsFragmented ? fragmentRoot.PageNumber : valueReference.Overflow.FirstPageNumber, "");
        try
        {
            byte[]? storedBytes = valueReference.IsFragmented
                ? TryReadFragments(valueReference, ref damage)
                : TryReadOverflow(valueReference.Overflow, out damage.Reason);
            if (storedBytes is null || !valueReference.IsCompressed)
                return storedBytes;
            var decompressedBytes = new byte[valueReference.UncompressedLength];
            TreeValueReader.Decompress(file, fragmentRoot, valueReference, storedBytes, decompressedBytes);
            return decompressedBytes;
        }
        catch (StorageCorruptException exception)
        {
            damage.Reason = exception.Message;
            return null;
        }
    }

    private byte[]? TryReadFragments(OutOfCellValueReference valueReference, ref (uint Page, string Reason) damage)
    {
        var storedBytes = new byte[valueReference.StoredLength];
        Span<byte> key = stackalloc byte[ValueFragmentTree.KeyBytes];
        for (int copiedBytes = 0; copiedBytes < storedBytes.Length;)
        {
            ValueFragmentTree.WriteKey(key, valueReference.Location + copiedBytes);
            if (FindValueOrDamage(fragmentRoot, key, out byte[]? fragment) is { } unreadablePage)
            {
                damage = unreadablePage;
                return null;
            }
            ValueFragmentTree.VerifyFragmentLength(file, fragmentRoot, valueReference, copiedBytes, fragment?.Length ?? 0);
            fragment!.CopyTo(storedBytes, copiedBytes);
            copiedBytes += fragment.Length;
        }
        return storedBytes;
    }

    /// <summary>Looks up a key. The value is null if the tree does not contain the key.</summary>
    /// <returns>The unreadable page on the path and the reason, or null if the lookup succeeded.</returns>
    public (uint Page, string Reason)? FindValueOrDamage(PagePointer pointer, ReadOnlySpan<byte> key, out byte[]? value)
    {
        value = null;
        for (int expectedLevel = -1; !pointer.IsNone;)
        {
            ref CachedPage cachedPage = ref _cache[pointer.PageNumber % CachedPagesMax];
            if (cachedPage.PageNumber != pointer.PageNumber)
                cachedPage = new CachedPage(pointer.PageNumber, TryLoadPage(pointer, expectedLevel, out string reason), reason);
            if (cachedPage.Bytes is null)
                return (pointer.PageNumber, cachedPage.UnreadableReason);
            fixed (byte* address = cachedPage.Bytes)
            {
                var page = new NodePage(address);
                if (page.IsLeaf)
                {
                    int index = page.LowerBound(key, file, out bool isExactMatch);
                    value = isExactMatch ? page.Value(index).ToArray() : null;
                    return null;
                }
                expectedLevel = page.Level - 1;
                pointer = page.Child(page.FindChildIndex(key, file));
            }
        }
        return null;
    }

    /// <summary>Reads a page, and checks its level unless that is -1. Returns null if the page is unreadable.</summary>
    public byte[]? TryLoadPage(PagePointer pointer, int expectedLevel, out string reason)
    {
        var bytes = new byte[file.PageSizeBytes];
        try
        {
            file.Read(pointer.PageNumber, pointer.Checksum, bytes);
        }
        catch (StorageException exception) when (exception is StorageCorruptException or StorageIoException)
        {
            reason = exception.Message;
            return null;
        }
        fixed (byte* address = bytes)
        {
            var page = new NodePage(address);
            reason = page.Validate(pointer.PageNumber, bytes.Length) ?? "";
            if (reason.Length == 0 && expectedLevel >= 0 && page.Level != expectedLevel)
                reason = $"page {pointer.PageNumber} has tree level {page.Level}, but level {expectedLevel} was expected";
        }
        return reason.Length == 0 ? bytes : null;
    }

    private byte[]? TryReadOverflow(OverflowReference overflow, out string reason)
    {
        reason = "";
        if (overflow.Length < 0 || overflow.Length > file.StorageFile.Length - file.OffsetOf(overflow.FirstPageNumber))
        {
            reason = $"the file ends before the {overflow.Length} bytes of the value at page {overflow.FirstPageNumber}";
            return null;
        }
        var value = new byte[overflow.Length];
        try
        {
            file.Read(overflow.FirstPageNumber, overflow.Checksum, value);
            return value;
        }
        catch (StorageException exception) when (exception is StorageCorruptException or StorageIoException)
        {
            reason = exception.Message;
            return null;
        }
    }

    /// <summary>Records that a key's newest version was lost with a page. Consecutive keys from the same page are reported as one loss.</summary>
    public void ReportLostKey(uint pageNumber, ReadOnlySpan<byte> key, string reason)
    {
        byte[] endKey = [.. key, 0];
        if (losses.Count > 0 && losses[^1] is { Part: StoreSalvagePart.Keys } lastLoss && lastLoss.Page == pageNumber)
            losses[^1] = lastLoss with { EndKey = endKey, Entries = lastLoss.Entries + 1 };
        else
            ReportLoss(StoreSalvagePart.Keys, pageNumber, 1, key.ToArray(), endKey, reason);
    }

    private void ReportLoss(StoreSalvagePart part, uint pageNumber, long entryCount, byte[] lowKey, byte[] highKey, string reason)
    {
        if (part == StoreSalvagePart.History)
        {
            // Trailing zeros in the low bound may be padding. If the high bound has a complete key, that key's earlier versions are in the lost
            // range.
            lowKey = DecodeUserKey(lowKey, out _).AsSpan().TrimEnd((byte)0).ToArray();
            highKey = DecodeUserKey(highKey, out bool isComplete);
            highKey = isComplete ? [.. highKey, 0] : highKey;
        }
        if (part == StoreSalvagePart.Changes)
            lowKey = highKey = [];
        losses.Add(new StoreSalvageLoss(part, file.Name, file.OffsetOf(pageNumber), pageNumber, lowKey, highKey, entryCount, reason));
    }

    // Decodes the user key from a separator, which may be truncated anywhere. Also reports whether the user key is complete.
    private static byte[] DecodeUserKey(ReadOnlySpan<byte> historyKey, out bool isComplete)
    {
        const int groupBytes = 8;
        var key = new List<byte>();
        isComplete = false;
        while (!isComplete && historyKey.Length > groupBytes)
        {
            byte groupMarker = historyKey[groupBytes];
            isComplete = groupMarker <= groupBytes;
            key.AddRange(historyKey[..Math.Min((int)groupMarker, groupBytes)]);
            historyKey = historyKey[(groupBytes + 1)..];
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
        if (TryReadOverflow(page.GetKeyOverflow(index), out reason) is not byte[] keyTail)
            return null;
        var key = new byte[page.KeyLength(index)];
        page.CommonKeyPrefix.CopyTo(key);
        page.InlineKeySuffix(index).CopyTo(key.AsSpan(page.PrefixLength));
        keyTail.CopyTo(key.AsSpan(key.Length - keyTail.Length));
        return key;
    }
}
