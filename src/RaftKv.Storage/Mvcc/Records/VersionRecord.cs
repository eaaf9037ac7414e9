using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A version as stored in the keys and history trees. It has five varints: mod revision, order, mod minus create revision, version, and lease (zigzag
/// encoded). The value, or a reference to its overflow run, follows. Version 0 is a deletion.
/// </summary>
internal readonly ref struct VersionRecord
{
    private const int HeaderVarintCount = 5;

    /// <summary>The maximum size of the five varints.</summary>
    public const int HeaderBytesMax = 10 + 5 + 10 + 10 + 10;

    public long ModRevision { get; init; }

    public int SubRevision { get; init; }

    public long CreateRevision { get; init; }

    public long Version { get; init; }

    public long LeaseId { get; init; }

    /// <summary>The value's bytes, or its <see cref="OutOfCellValueReference"/> if <see cref="IsValueOverflow"/> is set.</summary>
    public ReadOnlySpan<byte> Value { get; init; }

    public bool IsValueOverflow { get; init; }

    public bool IsDeletion => Version == 0;

    /// <summary>The version's position (revision and order), which identifies and orders the versions of a key.</summary>
    public (long Revision, int SubRevision) Position => (ModRevision, SubRevision);

    public static VersionRecord Parse(ReadOnlySpan<byte> bytes, bool isOverflow)
    {
        long modRevision = ReadVarint(ref bytes);
        int subRevision = (int)ReadVarint(ref bytes);
        long createRevision = modRevision - ReadVarint(ref bytes);
        long version = ReadVarint(ref bytes);
        ulong zigzagLeaseId = (ulong)ReadVarint(ref bytes);
        return new VersionRecord
        {
            ModRevision = modRevision,
            SubRevision = subRevision,
            CreateRevision = version == 0 ? 0 : createRevision,
            Version = version,
            LeaseId = (long)(zigzagLeaseId >> 1) ^ -(long)(zigzagLeaseId & 1),
            Value = bytes,
            IsValueOverflow = isOverflow,
        };
    }

    /// <summary>Returns only the value or run reference of a stored version. This is a fast path for scans.</summary>
    public static ReadOnlySpan<byte> ValueOf(ReadOnlySpan<byte> bytes)
    {
        if (Vector128.IsHardwareAccelerated && bytes.Length >= Vector128<byte>.Count)
        {
            // Each varint ends with a byte whose top bit is clear. The value starts after the fifth such byte.
            uint varintEndMask = ~Vector128.Create(bytes).ExtractMostSignificantBits() & 0xFFFF;
            for (int varintIndex = 1; varintIndex < HeaderVarintCount; varintIndex++)
                varintEndMask &= varintEndMask - 1;
            if (varintEndMask != 0)
                return bytes[(BitOperations.TrailingZeroCount(varintEndMask) + 1)..];
        }
        for (int varintIndex = 0; varintIndex < HeaderVarintCount; varintIndex++)
            ReadVarint(ref bytes);
        return bytes;
    }

    /// <summary>Returns only the lease of a stored version.</summary>
    public static long LeaseIdOf(ReadOnlySpan<byte> bytes)
    {
        // The lease is the last varint, and only the value 0 ends with a zero byte.
        return bytes[bytes.Length - ValueOf(bytes).Length - 1] == 0 ? 0 : Parse(bytes, isOverflow: false).LeaseId;
    }

    /// <summary>Writes a deletion and returns the length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int WriteDeletion(Span<byte> destination, long revision, int subRevision)
    {
        int offset = Varints.Write(destination, (ulong)revision);
        offset += Varints.Write(destination[offset..], (ulong)subRevision);
        destination[offset] = destination[offset + 1] = destination[offset + 2] = 0;
        return offset + 3;
    }

    /// <summary>Writes everything but the value and returns the length.</summary>
    public int WriteHeader(Span<byte> destination)
    {
        int offset = Varints.Write(destination, (ulong)ModRevision);
        offset += Varints.Write(destination[offset..], (ulong)SubRevision);
        offset += Varints.Write(destination[offset..], IsDeletion ? 0 : (ulong)(ModRevision - CreateRevision));
        offset += Varints.Write(destination[offset..], (ulong)Version);
        return offset + Varints.Write(destination[offset..], (ulong)((LeaseId << 1) ^ (LeaseId >> 63)));
    }

    /// <summary>Writes the record as it is stored and returns the length.</summary>
    public int Write(Span<byte> destination)
    {
        int length = WriteHeader(destination);
        Value.CopyTo(destination[length..]);
        return length + Value.Length;
    }

    /// <summary>
    /// Copies the value. If the record is in a page, its <see cref="Value"/> is invalid afterwards; see <see cref="TreeValueReader"/>.
    /// </summary>
    public void CopyValue(PageReader reader, TreeRoot[] trees, Span<byte> destination) =>
        TreeValueReader.CopyCellValue(reader, trees, Value, IsValueOverflow, destination);

    public long ValueLength => TreeValueReader.UncompressedLength(Value, IsValueOverflow);

    private static long ReadVarint(ref ReadOnlySpan<byte> bytes)
    {
        ulong number = 0;
        for (int i = 0; i < 10; i++)
        {
            byte currentByte = bytes[i];
            number |= (ulong)(currentByte & 0x7F) << (7 * i);
            if (currentByte < 0x80)
            {
                bytes = bytes[(i + 1)..];
                return (long)number;
            }
        }
        throw new InvariantViolationException("a varint in a record is longer than the limit of ten bytes");
    }
}
