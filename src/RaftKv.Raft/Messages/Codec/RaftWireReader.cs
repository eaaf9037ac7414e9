using System.Buffers.Binary;
using System.Text;

namespace RaftKv.Raft.Messages;

/// <summary>
/// Reads fixed-width little-endian numbers and lengths. After a read past the end, <see cref="HasFailed"/> stays true and all reads return zero.
/// </summary>
internal ref struct RaftWireReader(ReadOnlySpan<byte> source)
{
    private ReadOnlySpan<byte> _unreadBytes = source;

    public bool HasFailed { get; private set; }

    public readonly bool IsAtEnd => _unreadBytes.IsEmpty;

    public readonly int RemainingLength => _unreadBytes.Length;

    public byte ReadByte() => Take(sizeof(byte)) is [byte value] ? value : (byte)0;

    public bool ReadBool()
    {
        byte value = ReadByte();
        HasFailed |= value > 1;
        return value == 1;
    }

    public ushort ReadUInt16()
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(ushort));
        return bytes.IsEmpty ? (ushort)0 : BinaryPrimitives.ReadUInt16LittleEndian(bytes);
    }

    public int ReadCount(int itemBytesMin)
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(int));
        int value = bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt32LittleEndian(bytes);
        if (value >= 0 && (long)value * itemBytesMin <= _unreadBytes.Length)
            return value;
        HasFailed = true;
        return 0;
    }

    public long ReadInt64()
    {
        ReadOnlySpan<byte> bytes = Take(sizeof(long));
        return bytes.IsEmpty ? 0 : BinaryPrimitives.ReadInt64LittleEndian(bytes);
    }

    public LogPosition ReadLogPosition() => new(new Term(ReadInt64()), new LogIndex(ReadInt64()));

    /// <summary>Reads length-prefixed bytes into a new array that the message owns.</summary>
    public ReadOnlyMemory<byte> ReadLengthPrefixedBytes()
    {
        int length = ReadCount(1);
        return length == 0 ? default : Take(length).ToArray();
    }

    /// <summary>Returns the next length prefix without consuming it.</summary>
    public readonly int PeekLength()
    {
        RaftWireReader peekReader = this;
        return peekReader.ReadCount(1);
    }

    /// <summary>Copies length-prefixed bytes into a destination of exactly that length.</summary>
    public void ReadLengthPrefixedBytes(Span<byte> destination)
    {
        if (ReadCount(1) == destination.Length)
            Take(destination.Length).CopyTo(destination);
        else
            HasFailed = true;
    }

    /// <summary>Skips length-prefixed bytes, and returns their length.</summary>
    public int SkipLengthPrefixedBytes() => Take(ReadCount(1)).Length;

    /// <summary>Reads ASCII text with a length prefix of one byte.</summary>
    public string ReadShortAscii() => Encoding.ASCII.GetString(Take(ReadByte()));

    public ReadOnlySpan<byte> ReadToEnd() => Take(RemainingLength);

    private ReadOnlySpan<byte> Take(int length)
    {
        if (HasFailed || _unreadBytes.Length < length)
        {
            HasFailed = true;
            return default;
        }
        ReadOnlySpan<byte> takenBytes = _unreadBytes[..length];
        _unreadBytes = _unreadBytes[length..];
        return takenBytes;
    }
}
