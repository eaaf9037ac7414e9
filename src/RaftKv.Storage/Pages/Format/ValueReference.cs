using System.Buffers.Binary;

namespace RaftKv.Storage.Pages;

/// <summary>
/// A reference to a value that is stored outside its cell, in an overflow run or as fragments, and possibly compressed. It has the size of a
/// <see cref="RunReference"/>, and the same bytes for an uncompressed run, which is the only form before format 5.
/// </summary>
/// <param name="Location">The position of the first fragment, or the run's first page in the low half and its checksum in the high half.</param>
/// <param name="StoredLength">The number of bytes in the run or the fragments.</param>
/// <param name="Form">The top bit is set for fragments. The low bits are the original length of a compressed value, and otherwise 0.</param>
internal readonly record struct ValueReference(long Location, int StoredLength, uint Form)
{
    /// <summary>The longest value that is compressed. A reference cannot express more, which bounds the memory for a damaged block.</summary>
    public const int CompressedBytesMax = (1 << 22) - 1;

    /// <summary>A value in fragments is shorter than this many pages.</summary>
    public const int FragmentPagesMax = 32;

    private const uint FragmentsFlag = 1u << 31;

    public bool IsFragments => (Form & FragmentsFlag) != 0;

    public bool IsCompressed => (Form & CompressedBytesMax) != 0;

    /// <summary>Whether the value is in an overflow run, uncompressed.</summary>
    public bool IsPlainRun => Form == 0;

    /// <summary>The length of the value as it was put.</summary>
    public int Length => IsCompressed ? (int)(Form & CompressedBytesMax) : StoredLength;

    /// <summary>The run with the stored bytes. For fragments, it has no pages.</summary>
    public RunReference Run => IsFragments ? default : new RunReference((uint)Location, (uint)(Location >>> 32), StoredLength);

    public static ValueReference ToRun(RunReference run) => new(run.Page | (long)run.Checksum << 32, (int)run.Length, 0);

    public static ValueReference ToFragments(long position, int length) => new(position, length, FragmentsFlag);

    /// <summary>Marks the stored bytes as an LZ4 block of a value with the given length.</summary>
    public ValueReference CompressedFrom(int length) => this with { Form = Form | (uint)length };

    /// <summary>Whether a writer could have produced this reference.</summary>
    public bool IsValid(int pageSizeBytes) => StoredLength >= 0 && (Form & ~(FragmentsFlag | CompressedBytesMax)) == 0
        && (!IsCompressed || StoredLength < Length) && (!IsFragments || StoredLength < FragmentPagesMax * pageSizeBytes);

    public void Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteInt64LittleEndian(destination, Location);
        BinaryPrimitives.WriteInt32LittleEndian(destination[8..], StoredLength);
        BinaryPrimitives.WriteUInt32LittleEndian(destination[12..], Form);
    }

    /// <summary>Decodes the reference at the end of a cell's value.</summary>
    public static ValueReference FromEnd(ReadOnlySpan<byte> value)
    {
        ReadOnlySpan<byte> source = value[^RunReference.Bytes..];
        return new ValueReference(BinaryPrimitives.ReadInt64LittleEndian(source), BinaryPrimitives.ReadInt32LittleEndian(source[8..]),
            BinaryPrimitives.ReadUInt32LittleEndian(source[12..]));
    }
}
