using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Applies change files to a store that was copied from a full backup, up to a given revision.</summary>
/// <param name="store">The store being restored.</param>
/// <param name="targetRevision">The last revision to apply.</param>
/// <param name="keepsHistory">If false, the history is compacted during the replay, so that the store holds only current values.</param>
internal sealed class ChangeFileReplayer(MvccStore store, long targetRevision, bool keepsHistory) : IDisposable
{
    private const int BatchBytesMax = 8 << 20;

    // The first change file may repeat revisions that the full backup already contains.
    private readonly long _fullBackupRevision = store.Revision;
    private MvccWriteTransaction _batch = store.BeginWrite();
    private long _batchBytes;
    private int _batchVersionCount;

    // The table whose start was the last one in the current file, and the clock that the restored deadlines refer to.
    private BackupEntryKind? _currentTable;
    private ClusterTime? _clusterTime;

    /// <summary>Describes facts that the files lack for the restored revision, or is null.</summary>
    public string? MissingDataWarning { get; private set; }

    /// <exception cref="InvalidDataException">The file is truncated or damaged.</exception>
    public void Apply(BackupFileName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        PartialChangeFileReplayer? partialReplayer = file.Revision <= targetRevision
            ? null
            : new PartialChangeFileReplayer(file, targetRevision, Math.Max(file.FromRevision, _fullBackupRevision));
        bool hasEndEntry = false;
        _currentTable = null;
        foreach (BackupEntry entry in ChangeFileParser.ParseEntries(content))
        {
            hasEndEntry = entry.Kind == BackupEntryKind.End && entry.Revision == file.Revision;
            if (entry.Kind == BackupEntryKind.KeyVersion && entry.Revision > _fullBackupRevision && entry.Revision <= targetRevision)
                LoadVersion(entry);
            if (partialReplayer is null)
                ApplyLeaseOrRecordEntry(entry);
            else
                partialReplayer.ProcessEntry(_batch, entry);
            if ((_batchBytes += entry.Key.Length + entry.Value.Length + 64) > BatchBytesMax)
                CommitBatch();
        }
        if (!hasEndEntry)
            throw new InvalidDataException("the change file is truncated");
        if (partialReplayer is not null)
            MissingDataWarning = partialReplayer.FinishAndGetWarning(_batch) ?? MissingDataWarning;
    }

    /// <summary>Makes the state durable.</summary>
    /// <param name="previousState">The old cluster's backup history and key ID.</param>
    public void FinishAndPersist(BackupState previousState)
    {
        if (targetRevision > _batch.Revision)
            _batch.SkipRevisions(targetRevision - _batch.Revision);
        if (_clusterTime is { } clusterTime)
            LeaseAndRecordBackupCodec.ResolveDeadlines(_batch, clusterTime);
        RestoredStateCleaner.RecordOriginBackupHistory(_batch, previousState);
        CommitBatch();
        _batch.Dispose();
        store.Checkpoint();
    }

    public void Dispose() => _batch.Dispose();

    private void LoadVersion(in BackupEntry version)
    {
        if (version.Revision < _batch.Revision)
            throw new InvalidDataException($"its revisions are out of order: revision {version.Revision} follows revision {_batch.Revision}");
        _batch.Load(version.ToStoredVersion());
        _batchVersionCount++;
    }

    // Ended leases and the journal look like leases and records, but precede the tables. They matter only inside the file.
    private void ApplyLeaseOrRecordEntry(in BackupEntry entry)
    {
        switch (entry.Kind)
        {
            case BackupEntryKind.LeaseTableStart or BackupEntryKind.RecordTableStart:
                _currentTable = entry.Kind;
                LeaseAndRecordBackupCodec.ClearTable(
                    _batch, entry.Kind == BackupEntryKind.LeaseTableStart ? BlobNames.LeasePrefix : BlobNames.ForRecord([]));
                break;
            case BackupEntryKind.Lease when _currentTable == BackupEntryKind.LeaseTableStart:
            case BackupEntryKind.StoredLease:
                LeaseAndRecordBackupCodec.PutLease(
                    _batch, entry.LeaseId, entry.TimeToLiveMillis, entry.LeaseRemainingMillis, entry.LeaseDeadlineMillis);
                break;
            case BackupEntryKind.RemovedLease:
                _batch.DeleteBlob(BlobNames.ForLease(entry.LeaseId));
                break;
            case BackupEntryKind.ClusterClock:
                _clusterTime = entry.ClusterTime;
                break;
            case BackupEntryKind.Record when _currentTable == BackupEntryKind.RecordTableStart:
                LeaseAndRecordBackupCodec.PutRecord(_batch, entry.Key.Span, entry.Value.Span);
                break;
            default:
                break;
        }
    }

    private void CommitBatch()
    {
        // Do not compact the newest revision, because the next batch may add more changes to it.
        if (!keepsHistory)
            _batch.Compact(_batch.Revision - 1);
        _batch.Commit(store.Applied);
        if (_batchVersionCount > 0)
            store.Tidy(_batchVersionCount);
        if (store.CheckpointDue)
            store.Checkpoint();
        (_batch, _batchBytes, _batchVersionCount) = (store.BeginWrite(), 0, 0);
    }
}
