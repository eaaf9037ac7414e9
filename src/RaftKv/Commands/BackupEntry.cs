using System.Buffers.Binary;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Commands;

/// <summary>
/// One entry of the stream that incremental backups contain and restores send through the log (docs/format.md). Its byte fields are slices of the
/// source.
/// </summary>
internal readonly struct BackupEntry
{
    public const int LengthPrefixBytes = 4;

    private const int RecordNameBytesMax = 127;

    // Larger than the largest request.
    private const int BytesMax = 64 << 20;

    public BackupEntryKind Kind { get; private init; }

    /// <summary>The key, or the name of a record.</summary>
    public ReadOnlyMemory<byte> Key { get; private init; }

    public ReadOnlyMemory<byte> Value { get; private init; }

    public long Revision { get; private init; }

    public int SubRevision { get; private init; }

    public long LeaseId { get; private init; }

    /// <summary>A lease's time to live, in milliseconds.</summary>
    public long TimeToLiveMillis { get; private init; }

    /// <summary>A lease's remaining time, in milliseconds.</summary>
    public long LeaseRemainingMillis { get; private init; }

    /// <summary>A stored lease's deadline on the cluster's clock, or null if it has none.</summary>
    public long? LeaseDeadlineMillis { get; private init; }

    public ClusterTime ClusterTime { get; private init; }

    private long CreateRevision { get; init; }

    private long Version { get; init; }

    public StoredVersion ToStoredVersion() => new()
    {
        Key = Key.Span, Value = Value.Span, Revision = Revision, Order = SubRevision, CreateRevision = CreateRevision, Version = Version,
        Lease = LeaseId,
    };

    /// <summary>Reads the first entry and advances the source. Returns false if the source has no complete entry.</summary>
    /// <exception cref="InvalidDataException">The source does not begin with a valid entry.</exception>
    public static bool TryRead(ref ReadOnlyMemory<byte> source, out BackupEntry entry)
    {
        entry = default;
        if (source.Length < LengthPrefixBytes)
            return false;
        int length = BinaryPrimitives.ReadInt32LittleEndian(source.Span);
        if (length is < 1 or > BytesMax)
            throw new InvalidDataException($"an entry has an invalid length of {length} bytes");
        if (source.Length - LengthPrefixBytes < length)
            return false;
        FieldReader reader = new(source.Slice(LengthPrefixBytes, length));
        entry = Read(ref reader);
        if (!reader.IsFullyRead || !entry.IsValid)
            throw new InvalidDataException("a backup entry is malformed");
        source = source[(LengthPrefixBytes + length)..];
        return true;
    }

    private bool IsValid => Kind switch
    {
        BackupEntryKind.KeyVersion => Key.Length is > 0 and <= MvccStore.KeyBytesMax && CreateRevision <= Revision,
        BackupEntryKind.Lease or BackupEntryKind.StoredLease => LeaseId != 0 && LeaseRemainingMillis > 0,
        BackupEntryKind.RemovedLease => LeaseId != 0,
        BackupEntryKind.Record => Key.Length is > 0 and <= RecordNameBytesMax,
        _ => Kind is BackupEntryKind.LeaseTableStart or BackupEntryKind.RecordTableStart or BackupEntryKind.End or BackupEntryKind.ClusterClock,
    };

    private static BackupEntry Read(ref FieldReader reader) => (BackupEntryKind)reader.ReadByte() switch
    {
        BackupEntryKind.KeyVersion => new()
        {
            Kind = BackupEntryKind.KeyVersion,
            Revision = reader.ReadVarint(long.MaxValue - 1),
            SubRevision = (int)reader.ReadVarint(int.MaxValue - 1),
            CreateRevision = reader.ReadVarint(long.MaxValue),
            Version = reader.ReadVarint(long.MaxValue),
            LeaseId = reader.ReadLeaseId(),
            Key = reader.ReadBytes(),
            Value = reader.ReadBytes(),
        },
        BackupEntryKind.Lease => ReadLease(ref reader),
        BackupEntryKind.Record => new() { Kind = BackupEntryKind.Record, Key = reader.ReadBytes(), Value = reader.ReadBytes() },
        BackupEntryKind.End => new() { Kind = BackupEntryKind.End, Revision = reader.ReadVarint(long.MaxValue - 1) },
        BackupEntryKind.ClusterClock => new() { Kind = BackupEntryKind.ClusterClock, ClusterTime = ClusterTime.Read(ref reader) },
        BackupEntryKind.StoredLease => new()
        {
            Kind = BackupEntryKind.StoredLease,
            LeaseId = reader.ReadInt64(),
            TimeToLiveMillis = reader.ReadVarint(long.MaxValue),
            LeaseRemainingMillis = reader.ReadVarint(long.MaxValue),
            LeaseDeadlineMillis = reader.RemainingBytes > 0 ? reader.ReadVarint(long.MaxValue) : null,
        },
        BackupEntryKind.RemovedLease => new() { Kind = BackupEntryKind.RemovedLease, LeaseId = reader.ReadInt64() },
        var otherKind => new() { Kind = otherKind },
    };

    private static BackupEntry ReadLease(ref FieldReader reader)
    {
        (long id, long timeToLiveMillis) = (reader.ReadInt64(), reader.ReadVarint(long.MaxValue));
        long remainingMillis = reader.RemainingBytes > 0 ? reader.ReadVarint(timeToLiveMillis) : timeToLiveMillis;
        return new() { Kind = BackupEntryKind.Lease, LeaseId = id, TimeToLiveMillis = timeToLiveMillis, LeaseRemainingMillis = remainingMillis };
    }
}
