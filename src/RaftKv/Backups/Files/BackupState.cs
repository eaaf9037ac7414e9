using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>The record in which the leader notes its backups, so that every member can report them and the next leader can continue.</summary>
internal sealed record BackupState
{
    public const string RecordName = "raftkv/backup";

    private const byte Format = 1;

    public static ReadOnlyMemory<byte> Blob { get; } = BlobNames.Record(KeyRange.Bytes(RecordName));

    /// <summary>The version of the record; 0 while there is none.</summary>
    public long Version { get; init; }

    /// <inheritdoc cref="BackupName.History"/>
    public ulong History { get; init; }

    /// <summary>The last file of changes.</summary>
    public BackupName? Last { get; init; }

    /// <summary>The newest full backup that was verified and leads to <see cref="Last"/>.</summary>
    public BackupName? Full { get; init; }

    /// <summary>Digests of the leases and of the records as <see cref="Last"/> leaves them.</summary>
    public (long Leases, long Records) Digests { get; init; }

    public DateTimeOffset? LastGood { get; init; }

    public long GoodRevision { get; init; }

    public string? Failure { get; init; }

    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>The last log entry in <see cref="Last"/>.</summary>
    public long Index { get; init; }

    /// <summary>The <see cref="BackupName.Generation"/> of the last planned full backup; 0 while there is none.</summary>
    public long Generation { get; init; }

    /// <summary>For how long leaders have been saving since that backup began.</summary>
    public TimeSpan FullAge { get; init; }

    /// <summary>The history that this one replaces, until a <see cref="Succession"/> says so; 0 for none.</summary>
    public ulong Origin { get; init; }

    /// <inheritdoc cref="Succession.SharedRevision"/>
    public long SharedRevision { get; init; }

    /// <summary>A record that cannot be read counts as an empty one, after which a new history begins.</summary>
    public static BackupState Read(MvccReadTransaction view)
    {
        if (view.GetBlob(Blob.Span) is not { } blob)
            return new BackupState();
        Records.StoreRecord record = StoredRecords.Read(RecordName, blob);
        WireReader reader = new(record.Value);
        bool isKnown = reader.Byte() == Format;
        BackupState state = new()
        {
            Version = record.Version,
            History = (ulong)reader.Fixed(),
            Last = BackupName.Parse(Text(ref reader)),
            Full = BackupName.Parse(Text(ref reader)),
            Digests = (reader.Fixed(), reader.Fixed()),
            LastGood = Time(ref reader),
            GoodRevision = reader.Varint(long.MaxValue),
            Failure = Text(ref reader) is { Length: > 0 } failure ? failure : null,
            FailedAt = Time(ref reader),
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
        return isKnown && !reader.Failed ? state : new BackupState { Version = record.Version };
    }

    public ReadOnlyMemory<byte> Encode() => WireWriter.Write(writer =>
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
    });

    private static string Text(ref WireReader reader) => Encoding.UTF8.GetString(reader.Bytes().Span);

    private static DateTimeOffset? Time(ref WireReader reader) =>
        reader.Varint(DateTimeOffset.MaxValue.UtcTicks) is not 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;
}
