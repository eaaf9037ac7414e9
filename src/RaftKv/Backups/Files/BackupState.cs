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
    public const string RecordName = BlobNames.BackupRecord;

    private const byte Format = 1;

    public static ReadOnlyMemory<byte> Blob { get; } = BlobNames.Record(KeyRange.Bytes(RecordName));

    /// <summary>The version of the record, or 0 if it does not exist yet.</summary>
    public long Version { get; init; }

    /// <inheritdoc cref="BackupName.History"/>
    public ulong History { get; init; }

    /// <summary>The latest change file.</summary>
    public BackupName? Last { get; init; }

    /// <summary>The newest verified full backup from which <see cref="Last"/> can be restored.</summary>
    public BackupName? Full { get; init; }

    /// <summary>The digests of the lease table and the record table as of <see cref="Last"/>.</summary>
    public (long Leases, long Records) Digests { get; init; }

    public DateTimeOffset? LastGood { get; init; }

    public long GoodRevision { get; init; }

    public string? Failure { get; init; }

    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>The index of the last log entry that <see cref="Last"/> includes.</summary>
    public long Index { get; init; }

    /// <summary>The <see cref="BackupName.Generation"/> of the last scheduled full backup, or 0 if there is none.</summary>
    public long Generation { get; init; }

    /// <summary>The total time that leaders have run since the last scheduled full backup began.</summary>
    public TimeSpan FullAge { get; init; }

    /// <summary>The history that this history replaces. Reset to 0 once the <see cref="HistoryReplacement"/> files are written.</summary>
    public ulong Origin { get; init; }

    /// <inheritdoc cref="HistoryReplacement.SharedRevision"/>
    public long SharedRevision { get; init; }

    /// <summary>The ID of the encryption key of <see cref="Last"/>, or 0 if it is plain. A new history inherits it.</summary>
    public long KeyId { get; init; }

    /// <summary>Whether the key has changed since <see cref="Full"/> began, so that the newest state needs more than the current key.</summary>
    public bool HasMixedKeys { get; init; }

    /// <summary>The newest full backup holds nothing that was deleted or overwritten before this revision.</summary>
    public long ErasedRevision { get; init; }

    /// <summary>The last <see cref="Generation"/> whose full backup is older than the erasure at <see cref="ErasedRevision"/>.</summary>
    public long UnerasedGeneration { get; init; }

    /// <summary>Reads the state. An unreadable record is treated as empty, which starts a new history.</summary>
    public static BackupState Read(MvccReadTransaction view) => view.GetBlob(Blob.Span) is { } blob ? Decode(blob) : new BackupState();

    /// <inheritdoc cref="Read"/>
    public static BackupState Decode(byte[] blob)
    {
        Records.StoreRecord record = StoredRecords.Read(RecordName, blob);
        FieldReader reader = new(record.Value);
        bool isKnownFormat = reader.Byte() == Format;
        BackupState state = new()
        {
            Version = record.Version,
            History = (ulong)reader.Fixed(),
            Last = BackupName.Parse(ReadText(ref reader)),
            Full = BackupName.Parse(ReadText(ref reader)),
            Digests = (reader.Fixed(), reader.Fixed()),
            LastGood = ReadTime(ref reader),
            GoodRevision = reader.Varint(long.MaxValue),
            Failure = ReadText(ref reader) is { Length: > 0 } failure ? failure : null,
            FailedAt = ReadTime(ref reader),
        };
        // Earlier builds ignore these fields, and drop them when they write the record.
        if (!reader.Complete)
        {
            state = state with
            {
                Index = reader.Varint(long.MaxValue),
                Generation = reader.Varint(BackupName.IdMask),
                FullAge = TimeSpan.FromTicks(reader.Varint(long.MaxValue / 2)),
                Origin = (ulong)reader.Fixed(),
                SharedRevision = reader.Varint(long.MaxValue),
            };
        }
        if (!reader.Complete)
            state = state with { KeyId = reader.Fixed(), HasMixedKeys = reader.Byte() != 0 };
        if (!reader.Complete)
            state = state with { ErasedRevision = reader.Varint(long.MaxValue), UnerasedGeneration = reader.Varint(BackupName.IdMask) };
        return isKnownFormat && !reader.Failed ? state : new BackupState { Version = record.Version };
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.Write(writer =>
    {
        writer.Byte(Format);
        writer.Fixed((long)History);
        writer.Bytes(Encoding.UTF8.GetBytes(Last?.ToString() ?? ""));
        writer.Bytes(Encoding.UTF8.GetBytes(Full?.ToString() ?? ""));
        writer.Fixed(Digests.Leases);
        writer.Fixed(Digests.Records);
        writer.Varint(LastGood?.UtcTicks ?? 0);
        writer.Varint(GoodRevision);
        writer.Bytes(Encoding.UTF8.GetBytes(Failure ?? ""));
        writer.Varint(FailedAt?.UtcTicks ?? 0);
        writer.Varint(Index);
        writer.Varint(Generation);
        writer.Varint(FullAge.Ticks);
        writer.Fixed((long)Origin);
        writer.Varint(SharedRevision);
        // Without encryption and erasure the bytes stay those of earlier builds, which may have to resume a restore that sends this record.
        if (KeyId == 0 && !HasMixedKeys && ErasedRevision == 0)
            return;
        writer.Fixed(KeyId);
        writer.Byte(HasMixedKeys ? (byte)1 : (byte)0);
        if (ErasedRevision == 0)
            return;
        writer.Varint(ErasedRevision);
        writer.Varint(UnerasedGeneration);
    });

    private static string ReadText(ref FieldReader reader) => Encoding.UTF8.GetString(reader.Bytes().Span);

    private static DateTimeOffset? ReadTime(ref FieldReader reader) =>
        reader.Varint(DateTimeOffset.MaxValue.UtcTicks) is not 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;
}
