using System.Buffers;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Trees;

/// <summary>Reads a cell's value as it was put, from the cell, an overflow run or fragments, and decompresses it if necessary.</summary>
/// <remarks>
/// Reading fragments begins a new access of the reader (<see cref="PageReader.Pin"/>), so that a scan does not pin the pages of all its values. Spans
/// that point into pages, including the cell itself, are invalid afterwards.
/// </remarks>
internal static class TreeValueReader
{
    public static int UncompressedLength(ReadOnlySpan<byte> value, bool isOverflow) =>
        isOverflow ? OutOfCellValueReference.ReadFromEnd(value).UncompressedLength : value.Length;

    /// <exception cref="StorageCorruptException">The value is damaged. The destination's content must not be used.</exception>
    public static void CopyCellValue(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> value, bool isOverflow, Span<byte> destination)
    {
        if (isOverflow)
            ReadOutOfCellValue(reader, trees[MetaPage.FragmentTreeId].Root, OutOfCellValueReference.ReadFromEnd(value), destination);
        else
            value.CopyTo(destination);
    }

    /// <summary>Reads a value that is outside its cell, given the root of the fragment tree.</summary>
    /// <inheritdoc cref="CopyCellValue" path="/exception"/>
    public static void ReadOutOfCellValue(PageReader reader, PagePointer fragmentRoot, OutOfCellValueReference value, Span<byte> destination)
    {
        ReadOnlySpan<byte> firstFragment = value is { IsFragmented: true, StoredLength: > 0 }
            ? ValueFragmentTree.GetFragmentAt(reader, fragmentRoot, value, 0)
            : [];
        if (!value.IsCompressed)
        {
            ReadStoredBytes(reader, fragmentRoot, value, firstFragment, destination[..value.StoredLength]);
            return;
        }
        if (firstFragment.Length == value.StoredLength)
        {
            Decompress(reader.File, fragmentRoot, value, firstFragment, destination);
            return;
        }
        byte[] buffer = ArrayPool<byte>.Shared.Rent(value.StoredLength);
        try
        {
            Span<byte> block = buffer.AsSpan(0, value.StoredLength);
            ReadStoredBytes(reader, fragmentRoot, value, firstFragment, block);
            Decompress(reader.File, fragmentRoot, value, block, destination);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Decompresses the stored bytes of a value.</summary>
    /// <inheritdoc cref="CopyCellValue" path="/exception"/>
    public static void Decompress(
        PageFile file, PagePointer fragmentRoot, OutOfCellValueReference value, ReadOnlySpan<byte> block, Span<byte> destination)
    {
        if (Lz4BlockCodec.Instance.TryDecompress(block, destination[..value.UncompressedLength]))
            return;
        string location = value.IsFragmented ? $"fragment position {value.Location}" : $"page {value.Overflow.FirstPageNumber}";
        throw file.ReportCorruption(value.IsFragmented ? fragmentRoot.PageNumber : value.Overflow.FirstPageNumber,
            $"the compressed value at {location} is not an LZ4 block of {value.UncompressedLength} bytes");
    }

    private static void ReadStoredBytes(
        PageReader reader, PagePointer fragmentRoot, OutOfCellValueReference value, ReadOnlySpan<byte> firstFragment, Span<byte> destination)
    {
        if (!value.IsFragmented)
        {
            reader.File.ReadOverflow(value.Overflow, destination);
            return;
        }
        firstFragment.CopyTo(destination);
        for (int copiedBytes = firstFragment.Length; copiedBytes < destination.Length;)
        {
            ReadOnlySpan<byte> fragment = ValueFragmentTree.GetFragmentAt(reader, fragmentRoot, value, copiedBytes);
            fragment.CopyTo(destination[copiedBytes..]);
            copiedBytes += fragment.Length;
        }
    }
}
