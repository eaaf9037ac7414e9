using System.Buffers.Binary;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>Writes the first file of a log.</summary>
/// <param name="file">An empty file.</param>
internal sealed class EtcdLogWriter(Stream file)
{
    /// <summary>The name of every log's first file.</summary>
    public const string FirstSegmentName = "0000000000000000-0000000000000000.wal";

    private uint _checksum;

    /// <summary>Begins the log of a member.</summary>
    public void Begin(ulong node, ulong cluster)
    {
        Write(RecordKind.Checksum, []);
        Write(RecordKind.Metadata, new ProtoWriter().Number(1, node).Number(2, cluster).ToArray());
        WriteSnapshot(0, 0);
    }

    public void WriteSnapshot(ulong index, ulong term) => Write(RecordKind.Snapshot, new ProtoWriter().Number(1, index).Number(2, term).ToArray());

    public void Write(EtcdLogEntry entry)
    {
        ProtoWriter fields = new ProtoWriter().Number(1, entry.IsConfiguration ? 1u : 0).Number(2, entry.Term).Number(3, entry.Index);
        Write(RecordKind.Entry, fields.Bytes(4, entry.Data.Span).ToArray());
    }

    public void Write(HardState state) =>
        Write(RecordKind.State, new ProtoWriter().Number(1, state.Term).Number(2, state.Vote).Number(3, state.Commit).ToArray());

    private void Write(RecordKind kind, byte[] data)
    {
        _checksum = kind == RecordKind.Checksum ? _checksum : Crc32C.Compute(_checksum, data);
        ProtoWriter fields = new ProtoWriter().Number(1, (ulong)kind).Number(2, _checksum);
        byte[] record = (kind == RecordKind.Checksum ? fields : fields.Bytes(3, data)).ToArray();
        int padding = (8 - (record.Length % 8)) % 8;
        Span<byte> length = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(length, (uint)record.Length | (padding == 0 ? 0 : (0x80UL | (uint)padding) << 56));
        file.Write(length);
        file.Write(record);
        file.Write(new byte[padding]);
    }
}
