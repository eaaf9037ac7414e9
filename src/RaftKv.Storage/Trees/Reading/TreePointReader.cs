using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Point reads: one descent, no allocation.</summary>
internal static class TreePointReader
{
    /// <summary>Finds a key's value in the tree; the span stays valid until the reader's access ends.</summary>
    /// <param name="reader">A pinned reader.</param>
    /// <param name="root">Root of the tree.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value; when <paramref name="isOverflow"/>, it ends with a <see cref="OverflowReference"/>.</param>
    /// <param name="isOverflow">Whether part of the value is in an overflow run.</param>
    public static bool TryGet(PageReader reader, PagePointer root, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value, out bool isOverflow)
    {
        value = default;
        isOverflow = false;
        if (root.IsNone)
            return false;
        NodePage page = FindLeaf(reader, root, key);
        int index = page.LowerBound(key, reader.File, out bool isExactMatch);
        if (!isExactMatch)
            return false;
        value = page.Value(index);
        isOverflow = (page.ValueLengthAndFlag(index) & NodePage.ValueOverflowFlag) != 0;
        return true;
    }

    /// <summary>Returns the leaf whose range contains a key. The tree must not be empty.</summary>
    public static NodePage FindLeaf(PageReader reader, PagePointer root, ReadOnlySpan<byte> key)
    {
        NodePage page = reader.GetPage(root);
        while (!page.IsLeaf)
            page = GetChild(reader, page, page.FindChildIndex(key, reader.File));
        return page;
    }

    /// <summary>Descends one level. It checks that the level decreases by one, so that damaged pointers cannot cause a cycle.</summary>
    public static NodePage GetChild(PageReader reader, NodePage page, int index)
    {
        NodePage child = reader.GetPage(page.Child(index));
        Invariant.Check(child.Level == page.Level - 1);
        return child;
    }

    /// <summary>How many entries have keys below <paramref name="key"/>: one descent.</summary>
    public static long CountKeysBelow(PageReader reader, PagePointer root, ReadOnlySpan<byte> key)
    {
        if (root.IsNone)
            return 0;
        long rank = 0;
        NodePage page = reader.GetPage(root);
        while (!page.IsLeaf)
        {
            int index = page.FindChildIndex(key, reader.File);
            for (int i = 0; i < index; i++)
                rank += page.SubtreeEntryCount(i);
            page = GetChild(reader, page, index);
        }
        return rank + page.LowerBound(key, reader.File, out _);
    }
}
