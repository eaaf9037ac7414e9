using System.Buffers.Binary;
using System.Text;

namespace RaftKv.Raft.Messages;

/// <summary>Writes what <see cref="RaftWireReader"/> reads.</summary>
internal ref struct RaftWireWriter(Span<byte> destination)
{
    private readonly Span<byte> _destination = destination;

    public int BytesWritten { get; private set; }

    public void WriteByte(byte value) => _destination[BytesWritten++] = value;

    public void WriteBool(bool value) => WriteByte(value ? (byte)1 : (byte)0);

    public void WriteUInt16(ushort value)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(_destination[BytesWritten..], value);
        BytesWritten += sizeof(ushort);
    }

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
        WriteBytes(bytes);
    }

    public void WriteShortAscii(string text)
    {
        WriteByte((byte)text.Length);
        BytesWritten += Encoding.ASCII.GetBytes(text, _destination[BytesWritten..]);
    }

    public void WriteBytes(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_destination[BytesWritten..]);
        BytesWritten += bytes.Length;
    }
}
