using System.Buffers;
using RaftKv.Storage;

namespace RaftKv.EtcdFiles.Messages;

/// <summary>Writes the fields of a protobuf message. Zero values are written too, as in etcd's older messages.</summary>
internal sealed class ProtoWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    public ProtoWriter Number(int field, ulong value)
    {
        Varint((ulong)field << 3);
        Varint(value);
        return this;
    }

    public ProtoWriter Bytes(int field, ReadOnlySpan<byte> value)
    {
        Varint(((ulong)field << 3) | 2);
        Varint((ulong)value.Length);
        _bytes.Write(value);
        return this;
    }

    public byte[] ToArray() => _bytes.WrittenSpan.ToArray();

    private void Varint(ulong value) => _bytes.Advance(Varints.Write(_bytes.GetSpan(Varints.BytesMax), value));
}
