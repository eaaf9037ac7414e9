using System.Buffers;
using RaftKv.Storage;

namespace RaftKv.EtcdFiles.Messages;

/// <summary>Writes the fields of a protobuf message. Zero values are written too, as in etcd's older messages.</summary>
internal sealed class ProtoWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    public ProtoWriter WriteNumber(int fieldNumber, ulong value)
    {
        WriteVarint((ulong)fieldNumber << 3);
        WriteVarint(value);
        return this;
    }

    public ProtoWriter WriteBytes(int fieldNumber, ReadOnlySpan<byte> value)
    {
        WriteVarint(((ulong)fieldNumber << 3) | 2);
        WriteVarint((ulong)value.Length);
        _bytes.Write(value);
        return this;
    }

    public byte[] ToArray() => _bytes.WrittenSpan.ToArray();

    private void WriteVarint(ulong value) => _bytes.Advance(Varints.Write(_bytes.GetSpan(Varints.BytesMax), value));
}
