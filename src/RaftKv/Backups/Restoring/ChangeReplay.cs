using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Applies files of changes to the copy of a store, up to a revision.</summary>
/// <param name="store">The copy.</param>
/// <param name="revision">The last revision to apply.</param>
/// <param name="keepsHistory">Else it is compacted on the way, so that the copy is no larger than its keys.</param>
internal sealed class ChangeReplay(MvccStore store, long revision, bool keepsHistory) : IDisposable
{
    private const int BatchBytesMax = 8 << 20;
    private const int PageBlobs = 64;

    // It describes the members of the cluster that was saved.
    private const string MemberRecord = "etcd/members";

    // What the full backup has, the first file may have again.
    private readonly long _fullRevision = store.Revision;
    private MvccWriteTransaction _batch = store.BeginWrite();
    private long _batchBytes;
    private int _batchVersions;

    /// <exception cref="InvalidDataException">The file is cut or damaged.</exception>
    public void Apply(BackupName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        PartialFile? partial = file.Revision <= revision ? null : new PartialFile(file, revision, Math.Max(file.From, _fullRevision));
        bool hasEnded = false;
        foreach (BackupEntry entry in ChangeEntries.Read(content))
        {
            hasEnded = entry.Kind == BackupEntryKind.End && entry.Revision == file.Revision;
            if (entry.Kind == BackupEntryKind.Version && entry.Revision > _fullRevision && entry.Revision <= revision)
                Load(entry);
            if (partial is null)
                TakeTable(entry);
            else
                partial.Take(_batch, entry);
            if ((_batchBytes += entry.Key.Length + entry.Value.Length + 64) > BatchBytesMax)
                Commit();
        }
        if (!hasEnded)
            throw new InvalidDataException("it lacks its last entry");
        partial?.Complete(_batch);
    }

    /// <summary>Removes what only the old cluster had a use for, and makes the state durable.</summary>
    /// <param name="history">The old cluster's, which the new one's backups go on from.</param>
    public void Complete(ulong history)
    {
        if (revision > _batch.Revision)
            _batch.SkipRevisions(revision - _batch.Revision);
        Clear(BlobNames.Sessions);
        Clear(BlobNames.Alarms);
        ClockRecord.ForgetWallClocks(_batch);
        _batch.DeleteBlob(BlobNames.Record(KeyRange.Bytes(MemberRecord)));
        StoreTables.PutRecord(_batch, KeyRange.Bytes(BackupState.RecordName), new BackupState { History = history }.Encode().Span);
        Commit();
        _batch.Dispose();
        store.Checkpoint();
    }

    public void Dispose() => _batch.Dispose();

    private void Load(in BackupEntry version)
    {
        if (version.Revision < _batch.Revision)
            throw new InvalidDataException($"its revision {version.Revision} comes after {_batch.Revision}");
        _batch.Load(version.ToVersion());
        _batchVersions++;
    }

    // The entries of a journal look like records, and the table that follows them clears them away.
    private void TakeTable(in BackupEntry entry)
    {
        if (entry.Kind == BackupEntryKind.Leases)
            Clear(BlobNames.Leases);
        else if (entry.Kind == BackupEntryKind.Records)
            Clear(BlobNames.Record([]));
        else if (entry.Kind == BackupEntryKind.Lease)
            StoreTables.PutLease(_batch, entry.Lease, entry.TimeToLive);
        else if (entry.Kind == BackupEntryKind.Record)
            StoreTables.PutRecord(_batch, entry.Key.Span, entry.Value.Span);
    }

    private void Clear(ReadOnlyMemory<byte> prefix)
    {
        while (_batch.ListBlobs(prefix.Span, default, PageBlobs) is [_, ..] page)
        {
            foreach (NamedBlob blob in page)
                _batch.DeleteBlob(blob.Name.Span);
        }
    }

    private void Commit()
    {
        // The newest revision may go on in the next batch.
        if (!keepsHistory)
            _batch.Compact(_batch.Revision - 1);
        _batch.Commit(store.Applied);
        if (_batchVersions > 0)
            store.Tidy(_batchVersions);
        if (store.CheckpointDue)
            store.Checkpoint();
        (_batch, _batchBytes, _batchVersions) = (store.BeginWrite(), 0, 0);
    }
}
