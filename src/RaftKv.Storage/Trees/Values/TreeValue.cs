using System.Buffers;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Trees;

/// <summary>Reads a cell's value as it was put, from the cell, an overflow run or fragments, and decompresses it if necessary.</summary>
/// <remarks>
/// Reading fragments begins a new access of the reader (<see cref="PageReader.Pin"/>), so that a scan does not pin the pages of all its values. Spans
/// that point into pages, including the cell itself, are invalid afterwards.
/// </remarks>
internal static class TreeValue
{
    public static int Length(ReadOnlySpan<byte> value, bool isRun) => isRun ? ValueReference.FromEnd(value).Length : value.Length;

    /// <exception cref="StorageCorruptException">The value is damaged. The destination's content must not be used.</exception>
    public static void Copy(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> value, bool isRun, Span<byte> destination)
    {
        if (isRun)
            Read(reader, trees[MetaPage.FragmentTree].Root, ValueReference.FromEnd(value), destination);
        else
            value.CopyTo(destination);
    }

    /// <summary>Reads a value that is outside its cell, given the root of the fragment tree.</summary>
    /// <inheritdoc cref="Copy" path="/exception"/>
    public static void Read(PageReader reader, PagePointer fragments, ValueReference value, Span<byte> destination)
    {
        ReadOnlySpan<byte> first = value is { IsFragments: true, StoredLength: > 0 } ? Fragments.Get(reader, fragments, value, 0) : [];
        if (!value.IsCompressed)
        {
            ReadStored(reader, fragments, value, first, destination[..value.StoredLength]);
            return;
        }
        if (first.Length == value.StoredLength)
        {
            Decompress(reader.File, fragments, value, first, destination);
            return;
        }
        byte[] buffer = ArrayPool<byte>.Shared.Rent(value.StoredLength);
        try
        {
            Span<byte> block = buffer.AsSpan(0, value.StoredLength);
            ReadStored(reader, fragments, value, first, block);
            Decompress(reader.File, fragments, value, block, destination);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Decompresses the stored bytes of a value.</summary>
    /// <inheritdoc cref="Copy" path="/exception"/>
    public static void Decompress(PageFile file, PagePointer fragments, ValueReference value, ReadOnlySpan<byte> block, Span<byte> destination)
    {
        if (Lz4BlockCodec.Instance.TryDecompress(block, destination[..value.Length]))
            return;
        string location = value.IsFragments ? $"fragment position {value.Location}" : $"page {value.Run.Page}";
        throw file.Corrupt(value.IsFragments ? fragments.Page : value.Run.Page,
            $"the compressed value at {location} is not an LZ4 block of {value.Length} bytes");
    }

    private static void ReadStored(PageReader reader, PagePointer fragments, ValueReference value, ReadOnlySpan<byte> first, Span<byte> destination)
    {
        if (!value.IsFragments)
        {
            reader.File.ReadRun(value.Run, destination);
            return;
        }
        first.CopyTo(destination);
        for (int copied = first.Length; copied < destination.Length;)
        {
            ReadOnlySpan<byte> fragment = Fragments.Get(reader, fragments, value, copied);
            fragment.CopyTo(destination[copied..]);
            copied += fragment.Length;
        }
    }
}
