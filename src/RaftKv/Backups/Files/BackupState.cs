using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// The replicated record of backup progress. The leader writes it, so that any member can report the status and the next leader can resume.
/// </summary>
internal sealed record BackupState
{
    public const string RecordName = BlobNames.BackupRecordName;

    private const byte FormatVersion = 1;

    public static ReadOnlyMemory<byte> BlobName { get; } = BlobNames.ForRecord(KeyRange.ToUtf8(RecordName));

    /// <summary>The version of the record, or 0 if it does not exist yet.</summary>
    public long RecordVersion { get; init; }

    /// <inheritdoc cref="BackupFileName.HistoryId"/>
    public ulong HistoryId { get; init; }

    /// <summary>The latest change file.</summary>
    public BackupFileName? LastChangeFile { get; init; }

    /// <summary>The newest verified full backup from which <see cref="LastChangeFile"/> can be restored.</summary>
    public BackupFileName? LastFullBackup { get; init; }

    /// <summary>The digests of the lease table and the record table as of <see cref="LastChangeFile"/>.</summary>
    public (long Leases, long Records) LeaseAndRecordDigests { get; init; }

    /// <summary>The cluster's clock in <see cref="LastChangeFile"/>. Null if that file was saved before machine format 9.</summary>
    public ClusterTime? LeaseClock { get; init; }

    public DateTimeOffset? LastSuccessTime { get; init; }

    public long LastSuccessRevision { get; init; }

    public string? Failure { get; init; }

    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>The index of the last log entry that <see cref="LastChangeFile"/> includes.</summary>
    public long LastBackedUpLogIndex { get; init; }

    /// <summary>The <see cref="BackupFileName.FullBackupGeneration"/> of the last scheduled full backup, or 0 if there is none.</summary>
    public long FullBackupGeneration { get; init; }

    /// <summary>The total time that leaders have run since the last scheduled full backup began.</summary>
    public TimeSpan LeaderTimeSinceFullBackup { get; init; }

    /// <summary>The history that this history replaces. Reset to 0 once the <see cref="HistoryReplacementMarker"/> files are written.</summary>
    public ulong ReplacedHistoryId { get; init; }

    /// <inheritdoc cref="HistoryReplacementMarker.LastSharedRevision"/>
    public long LastRevisionBeforeFork { get; init; }

    /// <summary>The ID of the encryption key of <see cref="LastChangeFile"/>, or 0 if it is plain. A new history inherits it.</summary>
    public long EncryptionKeyId { get; init; }

    /// <summary>
    /// Whether the key has changed since <see cref="LastFullBackup"/> began, so that the newest state needs more than the current key.
    /// </summary>
    public bool HasKeyChangedSinceFullBackup { get; init; }

    /// <summary>The newest full backup holds nothing that was deleted or overwritten before this revision.</summary>
    public long ErasedRevision { get; init; }

    /// <summary>The last <see cref="FullBackupGeneration"/> whose full backup is older than the erasure at <see cref="ErasedRevision"/>.</summary>
    public long LastGenerationBeforeErasure { get; init; }

    /// <summary>Reads the state. An unreadable record is treated as empty, which starts a new history.</summary>
    public static BackupState Read(MvccReadTransaction view) => view.GetBlob(BlobName.Span) is { } blob ? Decode(blob) : new BackupState();

    /// <inheritdoc cref="Read"/>
    public static BackupState Decode(byte[] blob)
    {
        Records.StoreRecord record = StoredRecordTable.Decode(RecordName, blob);
        FieldReader reader = new(record.Value);
        bool isKnownFormat = reader.ReadByte() == FormatVersion;
        BackupState state = new()
        {
            RecordVersion = record.Version,
            HistoryId = (ulong)reader.ReadInt64(),
            LastChangeFile = BackupFileName.Parse(ReadText(ref reader)),
            LastFullBackup = BackupFileName.Parse(ReadText(ref reader)),
            LeaseAndRecordDigests = (reader.ReadInt64(), reader.ReadInt64()),
            LastSuccessTime = ReadTime(ref reader),
            LastSuccessRevision = reader.ReadVarint(long.MaxValue),
            Failure = ReadText(ref reader) is { Length: > 0 } failure ? failure : null,
            FailedAt = ReadTime(ref reader),
        };
        // Earlier builds ignore these fields, and drop them when they write the record.
        if (!reader.IsFullyRead)
        {
            state = state with
            {
                LastBackedUpLogIndex = reader.ReadVarint(long.MaxValue),
                FullBackupGeneration = reader.ReadVarint(BackupFileName.IdMask),
                LeaderTimeSinceFullBackup = TimeSpan.FromTicks(reader.ReadVarint(long.MaxValue / 2)),
                ReplacedHistoryId = (ulong)reader.ReadInt64(),
                LastRevisionBeforeFork = reader.ReadVarint(long.MaxValue),
            };
        }
        if (!reader.IsFullyRead)
            state = state with { EncryptionKeyId = reader.ReadInt64(), HasKeyChangedSinceFullBackup = reader.ReadByte() != 0 };
        if (!reader.IsFullyRead)
        {
            state = state with
            {
                ErasedRevision = reader.ReadVarint(long.MaxValue),
                LastGenerationBeforeErasure = reader.ReadVarint(BackupFileName.IdMask),
            };
        }
        if (!reader.IsFullyRead)
            state = state with { LeaseClock = ClusterTime.Read(ref reader) };
        return isKnownFormat && !reader.HasFailed ? state : new BackupState { RecordVersion = record.Version };
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.MeasureAndWrite(writer =>
    {
        writer.WriteByte(FormatVersion);
        writer.WriteInt64((long)HistoryId);
        writer.WriteBytes(Encoding.UTF8.GetBytes(LastChangeFile?.ToString() ?? ""));
        writer.WriteBytes(Encoding.UTF8.GetBytes(LastFullBackup?.ToString() ?? ""));
        writer.WriteInt64(LeaseAndRecordDigests.Leases);
        writer.WriteInt64(LeaseAndRecordDigests.Records);
        writer.WriteVarint(LastSuccessTime?.UtcTicks ?? 0);
        writer.WriteVarint(LastSuccessRevision);
        writer.WriteBytes(Encoding.UTF8.GetBytes(Failure ?? ""));
        writer.WriteVarint(FailedAt?.UtcTicks ?? 0);
        writer.WriteVarint(LastBackedUpLogIndex);
        writer.WriteVarint(FullBackupGeneration);
        writer.WriteVarint(LeaderTimeSinceFullBackup.Ticks);
        writer.WriteInt64((long)ReplacedHistoryId);
        writer.WriteVarint(LastRevisionBeforeFork);
        // Without encryption and erasure the bytes stay those of earlier builds, which may have to resume a restore that sends this record.
        if (EncryptionKeyId == 0 && !HasKeyChangedSinceFullBackup && ErasedRevision == 0 && LeaseClock is null)
            return;
        writer.WriteInt64(EncryptionKeyId);
        writer.WriteByte(HasKeyChangedSinceFullBackup ? (byte)1 : (byte)0);
        if (ErasedRevision == 0 && LeaseClock is null)
            return;
        writer.WriteVarint(ErasedRevision);
        writer.WriteVarint(LastGenerationBeforeErasure);
        LeaseClock?.Write(writer);
    });

    private static string ReadText(ref FieldReader reader) => Encoding.UTF8.GetString(reader.ReadBytes().Span);

    private static DateTimeOffset? ReadTime(ref FieldReader reader) =>
        reader.ReadVarint(DateTimeOffset.MaxValue.UtcTicks) is not 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;
}
