using System.Buffers.Binary;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>Writes the first file of a log.</summary>
/// <param name="file">An empty file.</param>
internal sealed class EtcdLogWriter(Stream file)
{
    /// <summary>The name of every log's first file.</summary>
    public const string FirstSegmentName = "0000000000000000-0000000000000000.wal";

    private uint _runningChecksum;

    /// <summary>Begins the log of a member.</summary>
    public void WriteHeader(ulong nodeId, ulong clusterId)
    {
        Write(EtcdWalRecordKind.Checksum, []);
        Write(EtcdWalRecordKind.Metadata, new ProtoWriter().WriteNumber(1, nodeId).WriteNumber(2, clusterId).ToArray());
        WriteSnapshotRecord(0, 0);
    }

    public void WriteSnapshotRecord(ulong index, ulong term) =>
        Write(EtcdWalRecordKind.Snapshot, new ProtoWriter().WriteNumber(1, index).WriteNumber(2, term).ToArray());

    public void Write(EtcdLogEntry entry)
    {
        ProtoWriter fieldWriter = new ProtoWriter().WriteNumber(1, entry.IsConfiguration ? 1u : 0).WriteNumber(2, entry.Term)
            .WriteNumber(3, entry.Index);
        Write(EtcdWalRecordKind.Entry, fieldWriter.WriteBytes(4, entry.Data.Span).ToArray());
    }

    public void Write(HardState state) =>
        Write(
            EtcdWalRecordKind.State, new ProtoWriter().WriteNumber(1, state.Term).WriteNumber(2, state.Vote).WriteNumber(3, state.Commit).ToArray());

    private void Write(EtcdWalRecordKind kind, byte[] data)
    {
        _runningChecksum = kind == EtcdWalRecordKind.Checksum ? _runningChecksum : Crc32C.Compute(_runningChecksum, data);
        ProtoWriter fieldWriter = new ProtoWriter().WriteNumber(1, (ulong)kind).WriteNumber(2, _runningChecksum);
        byte[] record = (kind == EtcdWalRecordKind.Checksum ? fieldWriter : fieldWriter.WriteBytes(3, data)).ToArray();
        int paddingBytes = (8 - (record.Length % 8)) % 8;
        Span<byte> lengthField = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(lengthField, (uint)record.Length | (paddingBytes == 0 ? 0 : (0x80UL | (uint)paddingBytes) << 56));
        file.Write(lengthField);
        file.Write(record);
        file.Write(new byte[paddingBytes]);
    }
}
