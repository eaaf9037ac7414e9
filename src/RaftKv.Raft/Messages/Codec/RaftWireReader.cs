using System.Buffers.Binary;

namespace RaftKv.Raft.Messages;

/// <summary>
/// Reads fixed-width little-endian numbers and lengths. After a read past the end, <see cref="Failed"/> stays true and all reads return zero.
/// </summary>
internal ref struct RaftWireReader(ReadOnlySpan<byte> source)
{
    private ReadOnlySpan<byte> _rest = source;

    public bool Failed { get; private set; }

    public readonly bool IsAtEnd => _rest.IsEmpty;

    public readonly int Remaining => _rest.Length;

    public byte Byte() => Take(sizeof(byte)) is [byte value] ? value : (byte)0;

    public bool Flag()
    {
        byte value = Byte();
        Failed |= value > 1;
        return value == 1;
    }

    public int Count(int itemBytesMin)
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(int));
        int value = bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt32LittleEndian(bytes);
        if (value >= 0 && (long)value * itemBytesMin <= _rest.Length)
            return value;
        Failed = true;
        return 0;
    }

    public long Number()
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(long));
        return bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(bytes);
    }

    public LogPosition Position() => new(new Term(Number()), new LogIndex(Number()));

    /// <summary>Reads length-prefixed bytes into a new array that the message owns.</summary>
    public ReadOnlyMemory<byte> Bytes()
    {
        int length = Count(1);
        return length == 0 ? default : Take(length).ToArray();
    }

    /// <summary>Returns the next length prefix without consuming it.</summary>
    public readonly int NextLength()
    {
        RaftWireReader ahead = this;
        return ahead.Count(1);
    }

    /// <summary>Copies length-prefixed bytes into a destination of exactly that length.</summary>
    public void Bytes(Span<byte> destination)
    {
        if (Count(1) == destination.Length)
            Take(destination.Length).CopyTo(destination);
        else
            Failed = true;
    }

    /// <summary>Skips length-prefixed bytes, and returns their length.</summary>
    public int Skip() => Take(Count(1)).Length;

    private ReadOnlySpan<byte> Take(int length)
    {
        if (Failed || _rest.Length < length)
        {
            Failed = true;
            return default;
        }
        ReadOnlySpan<byte> taken = _rest[..length];
        _rest = _rest[length..];
        return taken;
    }
}
