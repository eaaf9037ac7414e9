using System.Buffers.Binary;

namespace RaftKv.Storage.Pages;

/// <summary>A reference to an overflow run: consecutive pages without headers that hold a large value or key, under one checksum.</summary>
/// <param name="FirstPageNumber">The first page.</param>
/// <param name="Checksum">CRC-32C of the value's bytes.</param>
/// <param name="Length">Length of the value in bytes.</param>
internal readonly record struct OverflowReference(uint FirstPageNumber, uint Checksum, long Length)
{
    /// <summary>The size of a reference, which is stored at the end of the cell's value.</summary>
    public const int SizeBytes = 16;

    /// <summary>No key is longer than this.</summary>
    public const int KeyBytesMax = 1 << 16;

    public uint PageCount(int pageSizeBytes) => (uint)((Length + pageSizeBytes - 1) / pageSizeBytes);

    public void Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(destination, FirstPageNumber);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[4..], Checksum);
        BinaryPrimitives.WriteInt64LittleEndian(destination[8..], Length);
    }

    /// <summary>Decodes the reference at the end of a cell's value.</summary>
    public static OverflowReference ReadFromEnd(ReadOnlySpan<byte> cellValue)
    {
        ReadOnlySpan<byte> source = cellValue[^SizeBytes..];
        return new OverflowReference(BinaryPrimitives.ReadUInt32LittleEndian(source), BinaryPrimitives.ReadUInt32LittleEndian(source[4..]),
            BinaryPrimitives.ReadInt64LittleEndian(source[8..]));
    }
}
