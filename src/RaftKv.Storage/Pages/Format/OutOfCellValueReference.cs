using System.Buffers.Binary;

namespace RaftKv.Storage.Pages;

/// <summary>
/// A reference to a value that is stored outside its cell, in an overflow run or as fragments, and possibly compressed. It has the size of a
/// <see cref="OverflowReference"/>, and the same bytes for an uncompressed run, which is the only form before format 5.
/// </summary>
/// <param name="Location">The position of the first fragment, or the run's first page in the low half and its checksum in the high half.</param>
/// <param name="StoredLength">The number of bytes in the run or the fragments.</param>
/// <param name="FlagAndOriginalLength">
/// The top bit is set for fragments. The low bits are the original length of a compressed value, and otherwise 0.
/// </param>
internal readonly record struct OutOfCellValueReference(long Location, int StoredLength, uint FlagAndOriginalLength)
{
    /// <summary>The longest value that is compressed. A reference cannot express more, which bounds the memory for a damaged block.</summary>
    public const int CompressionInputBytesMax = (1 << 22) - 1;

    /// <summary>A value in fragments is shorter than this many pages.</summary>
    public const int FragmentedValuePagesMax = 32;

    private const uint FragmentsFlag = 1u << 31;

    public bool IsFragmented => (FlagAndOriginalLength & FragmentsFlag) != 0;

    public bool IsCompressed => (FlagAndOriginalLength & CompressionInputBytesMax) != 0;

    /// <summary>Whether the value is in an overflow run, uncompressed.</summary>
    public bool IsUncompressedOverflow => FlagAndOriginalLength == 0;

    /// <summary>The length of the value as it was put.</summary>
    public int UncompressedLength => IsCompressed ? (int)(FlagAndOriginalLength & CompressionInputBytesMax) : StoredLength;

    /// <summary>The run with the stored bytes. For fragments, it has no pages.</summary>
    public OverflowReference Overflow => IsFragmented ? default : new OverflowReference((uint)Location, (uint)(Location >>> 32), StoredLength);

    public static OutOfCellValueReference ForOverflow(OverflowReference overflow) =>
        new(overflow.FirstPageNumber | (long)overflow.Checksum << 32, (int)overflow.Length, 0);

    public static OutOfCellValueReference ForFragments(long position, int length) => new(position, length, FragmentsFlag);

    /// <summary>Marks the stored bytes as an LZ4 block of a value with the given length.</summary>
    public OutOfCellValueReference WithUncompressedLength(int length) => this with { FlagAndOriginalLength = FlagAndOriginalLength | (uint)length };

    /// <summary>Whether a writer could have produced this reference.</summary>
    public bool IsValid(int pageSizeBytes) => StoredLength >= 0 && (FlagAndOriginalLength & ~(FragmentsFlag | CompressionInputBytesMax)) == 0
        && (!IsCompressed || StoredLength < UncompressedLength) && (!IsFragmented || StoredLength < FragmentedValuePagesMax * pageSizeBytes);

    public void Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteInt64LittleEndian(destination, Location);
        BinaryPrimitives.WriteInt32LittleEndian(destination[8..], StoredLength);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[12..], FlagAndOriginalLength);
    }

    /// <summary>Decodes the reference at the end of a cell's value.</summary>
    public static OutOfCellValueReference ReadFromEnd(ReadOnlySpan<byte> cellValue)
    {
        ReadOnlySpan<byte> source = cellValue[^OverflowReference.SizeBytes..];
        return new OutOfCellValueReference(BinaryPrimitives.ReadInt64LittleEndian(source), BinaryPrimitives.ReadInt32LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[12..]));
    }
}
