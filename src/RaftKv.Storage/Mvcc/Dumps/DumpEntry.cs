using System.Buffers;
using System.Buffers.Binary;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// An entry of a tree, in a form that does not depend on pages. The head is the part that always lies in the entry's cell, such as a version's
/// numbers. The value is uncompressed, wherever the store keeps it.
/// </summary>
internal readonly ref struct DumpEntry
{
    /// <summary>The tree number of the entry that ends a dump.</summary>
    public const int EndMarkerTreeId = byte.MaxValue;

    // The tree, and the lengths of key, head and value.
    private const int HeaderBytes = 1 + 2 + 2 + 4;

    public int TreeId { get; private init; }

    public ReadOnlySpan<byte> Key { get; private init; }

    public ReadOnlySpan<byte> ValueHeader { get; private init; }

    public ReadOnlySpan<byte> Value { get; private init; }

    /// <summary>Appends an entry, and returns the space for its value, which the caller must fill before it appends another.</summary>
    public static Span<byte> WriteAndReserveValue(
        ArrayBufferWriter<byte> entries, int treeId, ReadOnlySpan<byte> key, scoped ReadOnlySpan<byte> valueHeader, int valueLength)
    {
        int valueOffset = HeaderBytes + key.Length + valueHeader.Length;
        Span<byte> entry = entries.GetSpan(valueOffset + valueLength);
        entry[0] = (byte)treeId;
        BinaryPrimitives.WriteUInt16LittleEndian(entry[1..], (ushort)key.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(entry[3..], (ushort)valueHeader.Length);
        BinaryPrimitives.WriteInt32LittleEndian(entry[5..], valueLength);
        key.CopyTo(entry[HeaderBytes..]);
        valueHeader.CopyTo(entry[(HeaderBytes + key.Length)..]);
        entries.Advance(valueOffset + valueLength);
        return entry.Slice(valueOffset, valueLength);
    }

    /// <summary>Reads the first entry, and advances the source.</summary>
    /// <exception cref="InvalidDataException">The source ends inside the entry.</exception>
    public static DumpEntry ReadAndAdvance(scoped ref ReadOnlySpan<byte> source)
    {
        ReadOnlySpan<byte> header = ReadAndAdvance(ref source, HeaderBytes);
        return new DumpEntry
        {
            TreeId = header[0],
            Key = ReadAndAdvance(ref source, BinaryPrimitives.ReadUInt16LittleEndian(header[1..])),
            ValueHeader = ReadAndAdvance(ref source, BinaryPrimitives.ReadUInt16LittleEndian(header[3..])),
            Value = ReadAndAdvance(ref source, BinaryPrimitives.ReadUInt32LittleEndian(header[5..])),
        };
    }

    private static ReadOnlySpan<byte> ReadAndAdvance(scoped ref ReadOnlySpan<byte> source, uint length)
    {
        if (length > source.Length)
            throw new InvalidDataException("an entry extends past the end of its block");
        ReadOnlySpan<byte> takenBytes = source[..(int)length];
        source = source[(int)length..];
        return takenBytes;
    }
}
