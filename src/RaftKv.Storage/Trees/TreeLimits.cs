using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The size limits for cells, which guarantee that a split needs only two pages. Larger keys and values use overflow runs.</summary>
internal static class TreeLimits
{
    /// <summary>The longest key of a tree, in bytes. It leaves room for the bytes that the layers above add to a user's key.</summary>
    public const int KeyBytesMax = 40 << 10;

    /// <summary>Bytes of a long key in its cell, for the smallest page size.</summary>
    public const int LongKeyInlineBytesMin = PageFile.PageSizeMin / 16;

    private const int InlineValueCapacityMin = 64;

    /// <summary>The maximum combined size of a key and its value in a cell.</summary>
    public static int CellBytesMax(int pageSizeBytes) => (pageSizeBytes - NodePage.HeaderBytes) / 4 - NodePage.SlotBytes - 8;

    /// <summary>Returns the length of the longest key that is stored fully inline.</summary>
    public static int InlineKeyBytesMax(int pageSizeBytes)
        => CellBytesMax(pageSizeBytes) - NodePage.LeafCellHeaderBytes - OverflowReference.SizeBytes - InlineValueCapacityMin;

    /// <summary>How many bytes of a longer key are in its cell.</summary>
    public static int LongKeyInlineBytes(int pageSizeBytes) => pageSizeBytes / 16;

    /// <summary>Bytes that a key takes in its cell.</summary>
    public static int StoredKeyBytes(int pageSizeBytes, int keyBytes)
        => keyBytes <= InlineKeyBytesMax(pageSizeBytes) ? keyBytes : LongKeyInlineBytes(pageSizeBytes) + OverflowReference.SizeBytes;

    /// <summary>The most bytes of value that fit the cell of a key.</summary>
    public static int InlineValueBytesMax(int pageSizeBytes, int keyBytes)
        => CellBytesMax(pageSizeBytes) - NodePage.LeafCellHeaderBytes - StoredKeyBytes(pageSizeBytes, keyBytes);

    /// <summary>Whether a page is so empty that puts should merge or fill it. The halves of a split are not, or they would be merged again.</summary>
    public static bool IsSparse(NodePage page, int pageSizeBytes) => page.UsedBytes(pageSizeBytes) < pageSizeBytes / 3;
}
