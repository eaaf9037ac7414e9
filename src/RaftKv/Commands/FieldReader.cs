using System.Buffers.Binary;

namespace RaftKv.Commands;

/// <summary>
/// Reads fields from untrusted bytes, and never throws. A missing or invalid field sets <see cref="HasFailed"/> permanently, and all later reads
/// return empty values.
/// </summary>
/// <remarks>Byte fields are slices of the source, so the caller must not change the source while they are in use.</remarks>
internal struct FieldReader(ReadOnlyMemory<byte> source)
{
    private readonly ReadOnlyMemory<byte> _source = source;
    private int _position;

    /// <summary>Reads one item of a list at a nesting depth. It returns null only if the reader has failed.</summary>
    public delegate T? ItemReader<T>(ref FieldReader reader, int depth);

    public bool HasFailed { get; private set; }

    /// <summary>The source's format. The decoder sets it for its own use.</summary>
    public int FormatVersion { get; set; }

    public readonly int RemainingBytes => HasFailed ? 0 : _source.Length - _position;

    /// <summary>Whether all bytes were read without an error.</summary>
    public readonly bool IsFullyRead => !HasFailed && _position == _source.Length;

    public void MarkFailed() => HasFailed = true;

    public byte ReadByte()
    {
        if (RemainingBytes < 1)
        {
            MarkFailed();
            return 0;
        }
        return _source.Span[_position++];
    }

    public bool ReadFlag()
    {
        byte value = ReadByte();
        if (value > 1)
            MarkFailed();
        return value == 1;
    }

    /// <summary>Reads a number from 0 to <paramref name="max"/>.</summary>
    public long ReadVarint(long max)
    {
        ReadOnlySpan<byte> unreadBytes = _source.Span[_position..];
        ulong value = 0;
        for (int i = 0; i < Math.Min(9, RemainingBytes); i++)
        {
            value |= (ulong)(unreadBytes[i] & 0x7F) << (7 * i);
            if (unreadBytes[i] >= 0x80)
                continue;
            _position += i + 1;
            if (value > (ulong)max)
                break;
            return (long)value;
        }
        MarkFailed();
        return 0;
    }

    public long ReadInt64()
    {
        if (RemainingBytes < 8)
        {
            MarkFailed();
            return 0;
        }
        long value = BinaryPrimitives.ReadInt64LittleEndian(_source.Span[_position..]);
        _position += 8;
        return value;
    }

    public long ReadLeaseId() => ReadFlag() ? ReadInt64() : 0;

    public ReadOnlyMemory<byte> ReadBytes()
    {
        int length = (int)ReadVarint(RemainingBytes);
        if (length > RemainingBytes)
            MarkFailed();
        if (HasFailed)
            return default;
        ReadOnlyMemory<byte> value = _source.Slice(_position, length);
        _position += length;
        return value;
    }

    /// <summary>Reads a count of items. Each item takes at least one byte, so a count above the remaining bytes is invalid.</summary>
    public int ReadCount(int max) => (int)ReadVarint(Math.Min(max, RemainingBytes));

    /// <summary>Reads a count and that many items. The array grows with the items, so that a forged count cannot cause a large allocation.</summary>
    public T[] ReadArray<T>(int countMax, int depth, ItemReader<T> readItem)
    {
        int count = ReadCount(countMax);
        T[] items = [];
        for (int i = 0; i < count && !HasFailed; i++)
        {
            if (i == items.Length)
                Array.Resize(ref items, Math.Min(count, Math.Max(CommandCodec.ListInitialCapacityMax, 2 * i)));
            items[i] = readItem(ref this, depth)!;
        }
        return HasFailed ? [] : items;
    }
}
