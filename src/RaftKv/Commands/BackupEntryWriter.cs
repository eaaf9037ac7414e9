using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Commands;

/// <summary>Encodes a sequence of <see cref="BackupEntry"/> values.</summary>
internal sealed class BackupEntryWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly FieldWriter _fields = new();

    /// <summary>The bytes written since <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> Written => _bytes.WrittenMemory;

    public void Clear() => _bytes.ResetWrittenCount();

    public void WriteVersion(in StoredVersion version)
    {
        WriteFields(version);
        _fields.BeginWritePass();
        WriteFields(version);
        Add();
    }

    /// <summary>Writes an entry that has only a kind.</summary>
    public void WriteMarker(BackupEntryKind kind) => Add(kind, static _ => { });

    /// <summary>Writes a lease. Only builds with machine format 6 can read a remaining time that is less than the time to live.</summary>
    public void WriteLease(long id, long timeToLive, long? remaining = null) => Add(BackupEntryKind.Lease, fields =>
    {
        fields.WriteInt64(id);
        fields.WriteVarint(timeToLive);
        if (remaining < timeToLive)
            fields.WriteVarint(remaining.Value);
    });

    public void WriteRecord(ReadOnlyMemory<byte> name, ReadOnlyMemory<byte> value) => Add(BackupEntryKind.Record, fields =>
    {
        fields.WriteBytes(name.Span);
        fields.WriteBytes(value.Span);
    });

    public void WriteEnd(long revision) => Add(BackupEntryKind.End, fields => fields.WriteVarint(revision));

    private void WriteFields(in StoredVersion version)
    {
        _fields.WriteByte((byte)BackupEntryKind.Version);
        _fields.WriteVarint(version.Revision);
        _fields.WriteVarint(version.Order);
        _fields.WriteVarint(version.CreateRevision);
        _fields.WriteVarint(version.Version);
        _fields.WriteLeaseId(version.Lease);
        _fields.WriteBytes(version.Key);
        _fields.WriteBytes(version.Value);
    }

    private void Add(BackupEntryKind kind, Action<FieldWriter> write)
    {
        _fields.WriteByte((byte)kind);
        write(_fields);
        _fields.BeginWritePass();
        _fields.WriteByte((byte)kind);
        write(_fields);
        Add();
    }

    private void Add()
    {
        ReadOnlySpan<byte> entry = _fields.Detach().Span;
        BinaryPrimitives.WriteInt32LittleEndian(_bytes.GetSpan(BackupEntry.LengthPrefixBytes), entry.Length);
        _bytes.Advance(BackupEntry.LengthPrefixBytes);
        _bytes.Write(entry);
        _fields.Reset();
    }
}
