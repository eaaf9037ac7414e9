using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// Applies the pieces of a backup that a new cluster's leader sends through the log. All members thus get the same state, whatever their own backup
/// folders contain. A store that has ever held a key rejects the backup.
/// </summary>
internal static class RestoreChunkApplier
{
    /// <summary>The version of restored records. Their original versions were indexes of another log.</summary>
    public const long RestoredRecordVersion = 1;

    /// <returns>
    /// <see cref="StoreCommandStatus.Applied"/> on success. Otherwise nothing was changed: <see cref="StoreCommandStatus.RecordChanged"/> means that
    /// the piece is out of sequence, and <see cref="StoreCommandStatus.Malformed"/> that it is invalid.
    /// </returns>
    public static StoreCommandStatus Apply(MvccWriteTransaction batch, StoredLeaseTable leases, LoadBackupCommand command, long logIndex)
    {
        BackupLoadProgress progress = BackupLoadProgress.Decode(batch.GetBlob(BlobNames.RestoreProgress.Span))
            ?? new BackupLoadProgress { StreamId = command.StreamId };
        if (progress.AppliedBytes != command.Offset || progress.Revision != batch.Revision
            || !progress.StreamId.Span.SequenceEqual(command.StreamId.Span))
            return StoreCommandStatus.RecordChanged;
        List<BackupEntry> entries = [];
        if (TryParseChunk(progress, command.Piece, entries) is not { } newProgress)
            return StoreCommandStatus.Malformed;
        batch.PutBlob(BlobNames.RestoreProgress.Span, newProgress.Encode().Span);
        foreach (BackupEntry entry in entries)
        {
            if (entry.Kind == BackupEntryKind.KeyVersion)
                batch.Load(entry.ToStoredVersion());
            else if (entry.Kind == BackupEntryKind.Lease)
                leases.TryGrant(entry.LeaseId, entry.TimeToLiveMillis, logIndex, entry.LeaseRemainingMillis);
            else if (entry.Kind == BackupEntryKind.Record)
                batch.PutBlob(BlobNames.ForRecord(entry.Key.Span), StoredRecordTable.Encode(entry.Value.Span, RestoredRecordVersion));
            else if (entry.Kind == BackupEntryKind.End)
                FinishLoad(batch, entry.Revision);
        }
        return StoreCommandStatus.Applied;
    }

    private static void FinishLoad(MvccWriteTransaction batch, long revision)
    {
        batch.SkipRevisions(revision - batch.Revision);
        batch.Compact(revision);
        batch.DeleteBlob(BlobNames.RestoreProgress.Span);
    }

    // Validates the whole piece before any of it is applied. Returns null if the store would reject a part of it.
    private static BackupLoadProgress? TryParseChunk(BackupLoadProgress progress, ReadOnlyMemory<byte> chunk, List<BackupEntry> entries)
    {
        ReadOnlyMemory<byte> unparsedBytes = progress.PartialEntry.IsEmpty ? chunk : (byte[])[.. progress.PartialEntry.Span, .. chunk.Span];
        (long Revision, int SubRevision) nextPosition = (progress.Revision, progress.NextSubRevision);
        try
        {
            while (BackupEntry.TryRead(ref unparsedBytes, out BackupEntry entry))
            {
                entries.Add(entry);
                // Only change files have the later kinds. Earlier releases reject them here, so all members must.
                if (entry.Kind > BackupEntryKind.End)
                    return null;
                if (entry.Kind == BackupEntryKind.End && (entry.Revision <= nextPosition.Revision || !unparsedBytes.IsEmpty))
                    return null;
                if (entry.Kind != BackupEntryKind.KeyVersion)
                    continue;
                if ((entry.Revision, entry.SubRevision).CompareTo(nextPosition) < 0)
                    return null;
                nextPosition = (entry.Revision, entry.SubRevision + 1);
            }
        }
        catch (InvalidDataException)
        {
            return null;
        }
        return new BackupLoadProgress
        {
            StreamId = progress.StreamId, AppliedBytes = progress.AppliedBytes + chunk.Length, Revision = nextPosition.Revision,
            NextSubRevision = nextPosition.SubRevision,
            PartialEntry = unparsedBytes,
        };
    }
}
