using System.Buffers.Binary;

namespace RaftKv.Raft.Messages;

/// <summary>Writes what <see cref="RaftWireReader"/> reads.</summary>
internal ref struct RaftWireWriter(Span<byte> destination)
{
    private readonly Span<byte> _destination = destination;

    public int BytesWritten { get; private set; }

    public void WriteByte(byte value) => _destination[BytesWritten++] = value;

    public void WriteBool(bool value) => WriteByte(value ? (byte)1 : (byte)0);

    public void WriteCount(int value)
    {
        BinaryPrimitives.WriteInt32LittleEndian(_destination[BytesWritten..], value);
        BytesWritten += sizeof(int);
    }

    public void WriteInt64(long value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(_destination[BytesWritten..], value);
        BytesWritten += sizeof(long);
    }

    public void WriteLogPosition(LogPosition position)
    {
        WriteInt64(position.Term.Value);
        WriteInt64(position.Index.Value);
    }

    public void WriteLengthPrefixedBytes(ReadOnlySpan<byte> bytes)
    {
        WriteCount(bytes.Length);
        bytes.CopyTo(_destination[BytesWritten..]);
        BytesWritten += bytes.Length;
    }
}
