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
        _fields.Begin();
        WriteFields(version);
        Add();
    }

    /// <summary>Writes an entry that has only a kind.</summary>
    public void WriteMarker(BackupEntryKind kind) => Add(kind, static _ => { });

    /// <summary>Writes a lease. Only builds with machine format 6 can read a remaining time that is less than the time to live.</summary>
    public void WriteLease(long id, long timeToLive, long? remaining = null) => Add(BackupEntryKind.Lease, fields =>
    {
        fields.Fixed(id);
        fields.Varint(timeToLive);
        if (remaining < timeToLive)
            fields.Varint(remaining.Value);
    });

    public void WriteRecord(ReadOnlyMemory<byte> name, ReadOnlyMemory<byte> value) => Add(BackupEntryKind.Record, fields =>
    {
        fields.Bytes(name.Span);
        fields.Bytes(value.Span);
    });

    public void WriteEnd(long revision) => Add(BackupEntryKind.End, fields => fields.Varint(revision));

    private void WriteFields(in StoredVersion version)
    {
        _fields.Byte((byte)BackupEntryKind.Version);
        _fields.Varint(version.Revision);
        _fields.Varint(version.Order);
        _fields.Varint(version.CreateRevision);
        _fields.Varint(version.Version);
        _fields.Lease(version.Lease);
        _fields.Bytes(version.Key);
        _fields.Bytes(version.Value);
    }

    private void Add(BackupEntryKind kind, Action<FieldWriter> write)
    {
        _fields.Byte((byte)kind);
        write(_fields);
        _fields.Begin();
        _fields.Byte((byte)kind);
        write(_fields);
        Add();
    }

    private void Add()
    {
        ReadOnlySpan<byte> entry = _fields.Detach().Span;
        BinaryPrimitives.WriteInt32LittleEndian(_bytes.GetSpan(BackupEntry.LengthBytes), entry.Length);
        _bytes.Advance(BackupEntry.LengthBytes);
        _bytes.Write(entry);
        _fields.Reuse();
    }
}
