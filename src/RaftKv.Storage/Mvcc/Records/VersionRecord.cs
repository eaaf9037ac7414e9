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
    private const int VarintCount = 5;

    /// <summary>The maximum size of the five varints.</summary>
    public const int HeaderBytesMax = 10 + 5 + 10 + 10 + 10;

    public long ModRevision { get; init; }

    public int SubRevision { get; init; }

    public long CreateRevision { get; init; }

    public long Version { get; init; }

    public long Lease { get; init; }

    /// <summary>The value's bytes, or its <see cref="ValueReference"/> if <see cref="IsOverflow"/> is set.</summary>
    public ReadOnlySpan<byte> Value { get; init; }

    public bool IsOverflow { get; init; }

    public bool IsDeletion => Version == 0;

    /// <summary>The version's position (revision and order), which identifies and orders the versions of a key.</summary>
    public (long Revision, int Order) Position => (ModRevision, SubRevision);

    public static VersionRecord Parse(ReadOnlySpan<byte> bytes, bool isOverflow)
    {
        long mod = ReadVarint(ref bytes);
        int subRevision = (int)ReadVarint(ref bytes);
        long create = mod - ReadVarint(ref bytes);
        long version = ReadVarint(ref bytes);
        ulong lease = (ulong)ReadVarint(ref bytes);
        return new VersionRecord
        {
            ModRevision = mod,
            SubRevision = subRevision,
            CreateRevision = version == 0 ? 0 : create,
            Version = version,
            Lease = (long)(lease >> 1) ^ -(long)(lease & 1),
            Value = bytes,
            IsOverflow = isOverflow,
        };
    }

    /// <summary>Returns only the value or run reference of a stored version. This is a fast path for scans.</summary>
    public static ReadOnlySpan<byte> ValueOf(ReadOnlySpan<byte> bytes)
    {
        if (Vector128.IsHardwareAccelerated && bytes.Length >= Vector128<byte>.Count)
        {
            // Each varint ends with a byte whose top bit is clear. The value starts after the fifth such byte.
            uint ends = ~Vector128.Create(bytes).ExtractMostSignificantBits() & 0xFFFF;
            for (int number = 1; number < VarintCount; number++)
                ends &= ends - 1;
            if (ends != 0)
                return bytes[(BitOperations.TrailingZeroCount(ends) + 1)..];
        }
        for (int number = 0; number < VarintCount; number++)
            ReadVarint(ref bytes);
        return bytes;
    }

    /// <summary>Returns only the lease of a stored version.</summary>
    public static long LeaseOf(ReadOnlySpan<byte> bytes)
    {
        // The lease is the last varint, and only the value 0 ends with a zero byte.
        return bytes[bytes.Length - ValueOf(bytes).Length - 1] == 0 ? 0 : Parse(bytes, isOverflow: false).Lease;
    }

    /// <summary>Writes a deletion and returns the length.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int WriteDeletion(Span<byte> destination, long revision, int subRevision)
    {
        int at = Varints.Write(destination, (ulong)revision);
        at += Varints.Write(destination[at..], (ulong)subRevision);
        destination[at] = destination[at + 1] = destination[at + 2] = 0;
        return at + 3;
    }

    /// <summary>Writes everything but the value and returns the length.</summary>
    public int WriteHeader(Span<byte> destination)
    {
        int at = Varints.Write(destination, (ulong)ModRevision);
        at += Varints.Write(destination[at..], (ulong)SubRevision);
        at += Varints.Write(destination[at..], IsDeletion ? 0 : (ulong)(ModRevision - CreateRevision));
        at += Varints.Write(destination[at..], (ulong)Version);
        return at + Varints.Write(destination[at..], (ulong)((Lease << 1) ^ (Lease >> 63)));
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
        TreeValueReader.Copy(reader, trees, Value, IsOverflow, destination);

    public long ValueLength => TreeValueReader.Length(Value, IsOverflow);

    private static long ReadVarint(ref ReadOnlySpan<byte> bytes)
    {
        ulong number = 0;
        for (int i = 0; i < 10; i++)
        {
            byte part = bytes[i];
            number |= (ulong)(part & 0x7F) << (7 * i);
            if (part < 0x80)
            {
                bytes = bytes[(i + 1)..];
                return (long)number;
            }
        }
        throw new InvariantViolationException("a varint in a record is longer than the limit of ten bytes");
    }
}
