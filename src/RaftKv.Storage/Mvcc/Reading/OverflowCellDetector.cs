using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Finds out from the flags in the branches, without reading a range, whether all of its keys and values lie within their cells.</summary>
internal static class OverflowCellDetector
{
    /// <summary>Returns false if no current pair of the range is larger than a page. The result may differ between members.</summary>
    public static bool MayHaveOverflow(VersionReader versionReader, KeyInterval interval)
    {
        // A buffered version always fits a cell, so only the keys tree matters.
        PagePointer root = versionReader.Trees[MvccTreeId.Keys].Root;
        versionReader.PageReader.Pin();
        try
        {
            return !root.IsNone && MayHaveOverflow(
                versionReader.PageReader, versionReader.PageReader.GetPage(root), interval, isAtStart: true, isAtEnd: !interval.IsUnbounded);
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    // Descends only along the range's two edges.
    private static bool MayHaveOverflow(PageReader reader, NodePage page, KeyInterval interval, bool isAtStart, bool isAtEnd)
    {
        ReadOnlySpan<byte> end = interval.IsSingleKey ? [.. interval.Start.Span, 0] : interval.End;
        if (page.IsLeaf)
        {
            int endIndex = isAtEnd ? page.LowerBound(end, reader.File, out _) : page.CellCount;
            for (int i = isAtStart ? page.LowerBound(interval.Start.Span, reader.File, out _) : 0; i < endIndex; i++)
            {
                if (page.CellHasOverflow(i))
                    return true;
            }
            return false;
        }
        int firstIndex = isAtStart ? page.FindChildIndex(interval.Start.Span, reader.File) : 0;
        int lastIndex = isAtEnd ? page.FindChildIndex(end, reader.File) : page.CellCount - 1;
        for (int i = firstIndex; i <= lastIndex; i++)
        {
            (bool isChildAtStart, bool isChildAtEnd) = (isAtStart && i == firstIndex, isAtEnd && i == lastIndex);
            if (!page.SubtreeHasNoOverflow(i) && (!(isChildAtStart || isChildAtEnd)
                || MayHaveOverflow(reader, TreePointReader.GetChild(reader, page, i), interval, isChildAtStart, isChildAtEnd)))
                return true;
        }
        return false;
    }
}
