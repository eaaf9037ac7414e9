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

    public byte ReadByte() => Take(sizeof(byte)) is [byte value] ? value : (byte)0;

    public bool ReadBool()
    {
        byte value = ReadByte();
        Failed |= value > 1;
        return value == 1;
    }

    public int ReadCount(int itemBytesMin)
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(int));
        int value = bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt32LittleEndian(bytes);
        if (value >= 0 && (long)value * itemBytesMin <= _rest.Length)
            return value;
        Failed = true;
        return 0;
    }

    public long ReadInt64()
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(long));
        return bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(bytes);
    }

    public LogPosition ReadPosition() => new(new Term(ReadInt64()), new LogIndex(ReadInt64()));

    /// <summary>Reads length-prefixed bytes into a new array that the message owns.</summary>
    public ReadOnlyMemory<byte> ReadBytes()
    {
        int length = ReadCount(1);
        return length == 0 ? default : Take(length).ToArray();
    }

    /// <summary>Returns the next length prefix without consuming it.</summary>
    public readonly int PeekLength()
    {
        RaftWireReader ahead = this;
        return ahead.ReadCount(1);
    }

    /// <summary>Copies length-prefixed bytes into a destination of exactly that length.</summary>
    public void ReadBytes(Span<byte> destination)
    {
        if (ReadCount(1) == destination.Length)
            Take(destination.Length).CopyTo(destination);
        else
            Failed = true;
    }

    /// <summary>Skips length-prefixed bytes, and returns their length.</summary>
    public int Skip() => Take(ReadCount(1)).Length;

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
