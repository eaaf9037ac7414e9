using System.Buffers.Binary;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// The entries of the fragment tree. The tree is a sparse sequence of bytes, in which each value has a range of positions. A fragment is a part of
/// one value, and its key is the position of its first byte. A value can therefore be cut anywhere, and cut again later, without changing its
/// reference.
/// </summary>
internal static class ValueFragmentTree
{
    public const int KeyBytes = sizeof(long);

    /// <summary>The number of unused positions between two values, so that adjacent fragments always belong to the same value.</summary>
    public const int UnusedPositionsBetweenValues = 1;

    public static void WriteKey(Span<byte> key, long position) => BinaryPrimitives.WriteInt64BigEndian(key, position);

    public static long PositionOf(NodePage leaf, int index, PageFile file)
    {
        if (leaf.KeyLength(index) != KeyBytes)
            throw file.ReportCorruption(leaf.PageNumber, $"page {leaf.PageNumber} has a fragment at slot {index} whose key is not a position");
        Span<byte> key = stackalloc byte[KeyBytes];
        leaf.CopyKey(index, file, key);
        return BinaryPrimitives.ReadInt64BigEndian(key);
    }

    /// <summary>Begins a new access of the reader, and returns the fragment that starts at an offset in a value's stored bytes.</summary>
    /// <exception cref="StorageCorruptException">There is no such fragment, or it extends beyond the value.</exception>
    public static ReadOnlySpan<byte> GetFragmentAt(PageReader reader, PagePointer root, OutOfCellValueReference valueReference, int offset)
    {
        Span<byte> key = stackalloc byte[KeyBytes];
        WriteKey(key, valueReference.Location + offset);
        reader.Pin();
        TreePointReader.TryGet(reader, root, key, out ReadOnlySpan<byte> fragment, out _);
        VerifyFragmentLength(reader.File, root, valueReference, offset, fragment.Length);
        return fragment;
    }

    /// <summary>Checks the length of the fragment that was found at an offset in a value. The length is 0 if none was found.</summary>
    /// <inheritdoc cref="GetFragmentAt" path="/exception"/>
    public static void VerifyFragmentLength(PageFile file, PagePointer root, OutOfCellValueReference valueReference, int offset, int length)
    {
        if (length == 0 || length > valueReference.StoredLength - offset)
        {
            throw file.ReportCorruption(
                root.PageNumber,
                $"the fragments at position {valueReference.Location} do not add up to the value's {valueReference.StoredLength} bytes");
        }
    }
}
