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
    public static int UncompressedLength(ReadOnlySpan<byte> cellValue, bool isOverflow) =>
        isOverflow ? OutOfCellValueReference.ReadFromEnd(cellValue).UncompressedLength : cellValue.Length;

    /// <exception cref="StorageCorruptException">The value is damaged. The destination's content must not be used.</exception>
    public static void CopyCellValue(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> cellValue, bool isOverflow, Span<byte> destination)
    {
        if (isOverflow)
            ReadOutOfCellValue(reader, trees[MetaPage.FragmentTreeId].Root, OutOfCellValueReference.ReadFromEnd(cellValue), destination);
        else
            cellValue.CopyTo(destination);
    }

    /// <summary>Reads a value that is outside its cell, given the root of the fragment tree.</summary>
    /// <inheritdoc cref="CopyCellValue" path="/exception"/>
    public static void ReadOutOfCellValue(PageReader reader, PagePointer fragmentRoot, OutOfCellValueReference valueReference, Span<byte> destination)
    {
        ReadOnlySpan<byte> firstFragment = valueReference is { IsFragmented: true, StoredLength: > 0 }
            ? ValueFragmentTree.GetFragmentAt(reader, fragmentRoot, valueReference, 0)
            : [];
        if (!valueReference.IsCompressed)
        {
            ReadStoredBytes(reader, fragmentRoot, valueReference, firstFragment, destination[..valueReference.StoredLength]);
            return;
        }
        if (firstFragment.Length == valueReference.StoredLength)
        {
            Decompress(reader.File, fragmentRoot, valueReference, firstFragment, destination);
            return;
        }
        byte[] buffer = ArrayPool<byte>.Shared.Rent(valueReference.StoredLength);
        try
        {
            Span<byte> compressedBytes = buffer.AsSpan(0, valueReference.StoredLength);
            ReadStoredBytes(reader, fragmentRoot, valueReference, firstFragment, compressedBytes);
            Decompress(reader.File, fragmentRoot, valueReference, compressedBytes, destination);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Decompresses the stored bytes of a value.</summary>
    /// <inheritdoc cref="CopyCellValue" path="/exception"/>
    public static void Decompress(
        PageFile file, PagePointer fragmentRoot, OutOfCellValueReference valueReference, ReadOnlySpan<byte> compressedBytes, Span<byte> destination)
    {
        if (Lz4BlockCodec.Instance.TryDecompress(compressedBytes, destination[..valueReference.UncompressedLength]))
            return;
        string location = valueReference.IsFragmented
            ? $"fragment position {valueReference.Location}"
            : $"page {valueReference.Overflow.FirstPageNumber}";
        throw file.ReportCorruption(valueReference.IsFragmented ? fragmentRoot.PageNumber : valueReference.Overflow.FirstPageNumber,
            $"the compressed value at {location} is not an LZ4 block of {valueReference.UncompressedLength} bytes");
    }

    private static void ReadStoredBytes(
        PageReader reader, PagePointer fragmentRoot, OutOfCellValueReference valueReference, ReadOnlySpan<byte> firstFragment, Span<byte> destination)
    {
        if (!valueReference.IsFragmented)
        {
            reader.File.ReadOverflow(valueReference.Overflow, destination);
            return;
        }
        firstFragment.CopyTo(destination);
        for (int copiedBytes = firstFragment.Length; copiedBytes < destination.Length;)
        {
            ReadOnlySpan<byte> fragment = ValueFragmentTree.GetFragmentAt(reader, fragmentRoot, valueReference, copiedBytes);
            fragment.CopyTo(destination[copiedBytes..]);
            copiedBytes += fragment.Length;
        }
    }
}
