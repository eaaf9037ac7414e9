using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Commands;

/// <summary>Encodes a sequence of <see cref="BackupEntry"/> values.</summary>
internal sealed class BackupEntryWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly FieldWriter _fieldWriter = new();

    /// <summary>The bytes written since <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> WrittenMemory => _bytes.WrittenMemory;

    public void Clear() => _bytes.ResetWrittenCount();

    public void WriteKeyVersion(in StoredVersion version)
    {
        WriteFields(version);
        _fieldWriter.BeginWritePass();
        WriteFields(version);
        AppendEntry();
    }

    /// <summary>Writes an entry that has only a kind.</summary>
    public void WriteMarker(BackupEntryKind kind) => AppendEntry(kind, static _ => { });

    /// <summary>Writes a lease. Only builds with machine format 6 can read a remaining time that is less than the time to live.</summary>
    public void WriteLease(long id, long timeToLiveMillis, long? remainingMillis = null) => AppendEntry(BackupEntryKind.Lease, fieldWriter =>
    {
        fieldWriter.WriteInt64(id);
        fieldWriter.WriteVarint(timeToLiveMillis);
        if (remainingMillis < timeToLiveMillis)
            fieldWriter.WriteVarint(remainingMillis.Value);
    });

    public void WriteClusterClock(ClusterTime time) => AppendEntry(BackupEntryKind.ClusterClock, time.Write);

    public void WriteStoredLease(long id, long timeToLiveMillis, long remainingMillis, long? deadlineMillis) =>
        AppendEntry(BackupEntryKind.StoredLease, fieldWriter =>
        {
            fieldWriter.WriteInt64(id);
            fieldWriter.WriteVarint(timeToLiveMillis);
            fieldWriter.WriteVarint(remainingMillis);
            if (deadlineMillis is { } deadline)
                fieldWriter.WriteVarint(deadline);
        });

    public void WriteRemovedLease(long id) => AppendEntry(BackupEntryKind.RemovedLease, fieldWriter => fieldWriter.WriteInt64(id));

    public void WriteRecord(ReadOnlyMemory<byte> name, ReadOnlyMemory<byte> value) => AppendEntry(BackupEntryKind.Record, fieldWriter =>
    {
        fieldWriter.WriteBytes(name.Span);
        fieldWriter.WriteBytes(value.Span);
    });

    public void WriteEnd(long revision) => AppendEntry(BackupEntryKind.End, fieldWriter => fieldWriter.WriteVarint(revision));

    private void WriteFields(in StoredVersion version)
    {
        _fieldWriter.WriteByte((byte)BackupEntryKind.KeyVersion);
        _fieldWriter.WriteVarint(version.Revision);
        _fieldWriter.WriteVarint(version.Order);
        _fieldWriter.WriteVarint(version.CreateRevision);
        _fieldWriter.WriteVarint(version.Version);
        _fieldWriter.WriteLeaseId(version.Lease);
        _fieldWriter.WriteBytes(version.Key);
        _fieldWriter.WriteBytes(version.Value);
    }

    private void AppendEntry(BackupEntryKind kind, Action<FieldWriter> writeFields)
    {
        _fieldWriter.WriteByte((byte)kind);
        writeFields(_fieldWriter);
        _fieldWriter.BeginWritePass();
        _fieldWriter.WriteByte((byte)kind);
        writeFields(_fieldWriter);
        AppendEntry();
    }

    private void AppendEntry()
    {
        ReadOnlySpan<byte> entry = _fieldWriter.GetWrittenBytes().Span;
        BinaryPrimitives.WriteInt32LittleEndian(_bytes.GetSpan(BackupEntry.LengthPrefixBytes), entry.Length);
        _bytes.Advance(BackupEntry.LengthPrefixBytes);
        _bytes.Write(entry);
        _fieldWriter.Reset();
    }
}
