using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// Applies the pieces of a backup that a new cluster's leader sends through the log. So all members get one state, whatever their own folders
/// hold, and a store that has ever held a key gets none.
/// </summary>
internal static class BackupLoader
{
    /// <summary>The version of restored records: the entries that wrote them are in another log.</summary>
    public const long RecordVersion = 1;

    /// <returns>
    /// <see cref="StoreStatus.Applied"/>. Else nothing was changed: <see cref="StoreStatus.RecordChanged"/> for a piece that is not the next one,
    /// <see cref="StoreStatus.Malformed"/> for one that is none.
    /// </returns>
    public static StoreStatus Take(MvccWriteTransaction batch, StoredLeases leases, LoadCommand load, long index)
    {
        LoadProgress before = LoadProgress.Decode(batch.GetBlob(BlobNames.Load.Span)) ?? new LoadProgress { Source = load.Source };
        if (before.Offset != load.Offset || before.Revision != batch.Revision || !before.Source.Span.SequenceEqual(load.Source.Span))
            return StoreStatus.RecordChanged;
        List<BackupEntry> entries = [];
        if (Read(before, load.Piece, entries) is not { } after)
            return StoreStatus.Malformed;
        batch.PutBlob(BlobNames.Load.Span, after.Encode().Span);
        foreach (BackupEntry entry in entries)
        {
            if (entry.Kind == BackupEntryKind.Version)
                batch.Load(entry.ToVersion());
            else if (entry.Kind == BackupEntryKind.Lease)
                leases.TryGrant(entry.Lease, entry.TimeToLive, index);
            else if (entry.Kind == BackupEntryKind.Record)
                batch.PutBlob(BlobNames.Record(entry.Key.Span), StoredRecords.Write(entry.Value.Span, RecordVersion));
            else if (entry.Kind == BackupEntryKind.End)
                End(batch, entry.Revision);
        }
        return StoreStatus.Applied;
    }

    private static void End(MvccWriteTransaction batch, long revision)
    {
        batch.SkipRevisions(revision - batch.Revision);
        batch.Compact(revision);
        batch.DeleteBlob(BlobNames.Load.Span);
    }

    // All of a piece is judged before any of it is applied; null when the store would refuse a part.
    private static LoadProgress? Read(LoadProgress before, ReadOnlyMemory<byte> piece, List<BackupEntry> entries)
    {
        ReadOnlyMemory<byte> rest = before.Rest.IsEmpty ? piece : (byte[])[.. before.Rest.Span, .. piece.Span];
        (long Revision, int Order) next = (before.Revision, before.NextOrder);
        try
        {
            while (BackupEntry.TryTake(ref rest, out BackupEntry entry))
            {
                entries.Add(entry);
                if (entry.Kind == BackupEntryKind.End && (entry.Revision <= next.Revision || !rest.IsEmpty))
                    return null;
                if (entry.Kind != BackupEntryKind.Version)
                    continue;
                if ((entry.Revision, entry.Order).CompareTo(next) < 0)
                    return null;
                next = (entry.Revision, entry.Order + 1);
            }
        }
        catch (InvalidDataException)
        {
            return null;
        }
        return new LoadProgress
        {
            Source = before.Source, Offset = before.Offset + piece.Length, Revision = next.Revision, NextOrder = next.Order, Rest = rest,
        };
    }
}
