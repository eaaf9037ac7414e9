using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The progress of a restore through the log. It is stored from the first piece until the last, so that any leader can resume.</summary>
internal sealed class BackupLoadProgress
{
    /// <inheritdoc cref="LoadBackupCommand.StreamId"/>
    public required ReadOnlyMemory<byte> StreamId { get; init; }

    /// <summary>The number of bytes applied so far.</summary>
    public long AppliedBytes { get; init; }

    /// <summary>The store's revision after those bytes. A different revision shows that another write has intervened.</summary>
    public long Revision { get; init; } = 1;

    /// <summary>The lowest position within that revision that the next key version may have.</summary>
    public int NextSubRevision { get; init; } = int.MaxValue;

    /// <summary>The beginning of an entry whose end is in the next piece.</summary>
    public ReadOnlyMemory<byte> PartialEntry { get; init; }

    /// <summary>Whether a store holds only a part of a backup.</summary>
    public static bool IsStoredIn(MvccStore store)
    {
        using MvccReadTransaction view = store.BeginRead();
        return view.GetBlob(BlobNames.RestoreProgress.Span) is not null;
    }

    public static BackupLoadProgress? Decode(byte[]? blob)
    {
        if (blob is null)
            return null;
        FieldReader reader = new(blob);
        return new BackupLoadProgress
        {
            StreamId = reader.ReadBytes(),
            AppliedBytes = reader.ReadVarint(long.MaxValue),
            Revision = reader.ReadVarint(long.MaxValue),
            NextSubRevision = (int)reader.ReadVarint(int.MaxValue),
            PartialEntry = reader.ReadBytes(),
        };
    }

    public ReadOnlyMemory<byte> Encode() => FieldWriter.MeasureAndWrite(writer =>
    {
        writer.WriteBytes(StreamId.Span);
        writer.WriteVarint(AppliedBytes);
        writer.WriteVarint(Revision);
        writer.WriteVarint(NextSubRevision);
        writer.WriteBytes(PartialEntry.Span);
    });
}
