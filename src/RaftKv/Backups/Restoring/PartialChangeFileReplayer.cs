using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Objects;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Reconstructs the state at a revision in the middle of a change file. This needs extra work for two reasons. The file's lease and record tables
/// show only its final state. A transient value that was already overwritten is saved as empty.
/// </summary>
/// <param name="file">The change file.</param>
/// <param name="targetRevision">The revision to restore.</param>
/// <param name="lastExactRevision">The revision up to which earlier files provided the exact state.</param>
internal sealed class PartialChangeFileReplayer(BackupFileName file, long targetRevision, long lastExactRevision)
{
    private readonly MissingLeaseRestorer _leaseRestorer = new();
    private readonly List<TransientValues> _transientRules = [];

    // Keys whose value may be lost: it is empty at the target revision and was overwritten later. Maps the key, in hex, to its mod revision.
    private readonly SortedDictionary<string, long> _possiblyLostValues = new(StringComparer.Ordinal);
    private bool _hasJournal;
    private bool _isInRecordTable;
    private int _matchingRecordCount;
    private bool _recordsDiffer;

    /// <summary>Processes one entry of the file. The caller has already loaded it if it is a version up to the target revision.</summary>
    public void ProcessEntry(MvccWriteTransaction batch, in BackupEntry entry)
    {
        switch (entry.Kind)
        {
            case BackupEntryKind.KeyVersion when entry.Revision > targetRevision:
                if (batch.Get(entry.Key.Span) is { Value.IsEmpty: true } storedPair && storedPair.ModRevision > lastExactRevision)
                    _possiblyLostValues[Convert.ToHexString(entry.Key.Span)] = storedPair.ModRevision;
                break;
            case BackupEntryKind.KeyVersion when entry.LeaseId != 0 && entry.Revision > lastExactRevision:
                _leaseRestorer.TrackLeaseOfKey(batch, entry.Key.Span, entry.LeaseId);
                break;
            case BackupEntryKind.LeaseTableStart when !_hasJournal && targetRevision > lastExactRevision:
                // Without a journal, it is unknown which leases were renewed before the target revision, so renew them all.
                LeaseAndRecordBackupCodec.RenewLeases(batch);
                break;
            case BackupEntryKind.Lease when !_hasJournal && targetRevision > lastExactRevision:
                _leaseRestorer.RestoreLeaseWithLongestTtl(batch, entry.LeaseId, entry.TimeToLiveMillis);
                break;
            case BackupEntryKind.StoredLease or BackupEntryKind.RemovedLease when !_hasJournal && targetRevision > lastExactRevision:
                // The lease may have been renewed before the target revision. The leases that the file omits were not.
                LeaseAndRecordBackupCodec.RenewLease(batch, entry.LeaseId);
                if (entry.Kind == BackupEntryKind.StoredLease)
                    _leaseRestorer.RestoreLeaseWithLongestTtl(batch, entry.LeaseId, entry.TimeToLiveMillis);
                break;
            case BackupEntryKind.RecordTableStart:
                _isInRecordTable = true;
                break;
            case BackupEntryKind.Record when _isInRecordTable:
                CompareRecord(batch, entry);
                break;
            case BackupEntryKind.Record:
                _hasJournal = true;
                if (MetadataChangeCodec.Decode(entry) is { } change && change.Revision <= targetRevision)
                    ApplyMetadataChange(batch, change);
                break;
            default:
                break;
        }
    }

    /// <returns>A warning about facts that the file lacks, or null.</returns>
    /// <exception cref="RaftKvException">The file does not hold the exact state.</exception>
    public string? FinishAndGetWarning(MvccWriteTransaction batch)
    {
        if (_isInRecordTable && !_hasJournal && targetRevision > lastExactRevision
            && (_recordsDiffer || _matchingRecordCount != CountApplicationRecords(batch)))
            throw InexactStateError("users or other records changed, and the file does not say at which revision");
        _transientRules.AddRange(TransientValueRuleRecords.ReadAll(batch));
        batch.BeginCommand();
        foreach (byte[] key in _possiblyLostValues.Keys.Select(Convert.FromHexString).Where(
            key => DroppedValueDetector.MayBeDropped(_transientRules, key)))
        {
            if (key.AsSpan().StartsWith(KeyRange.ToUtf8(ObjectKeyLayout.RootPrefix)))
            {
                throw InexactStateError(
                    $"'{Encoding.UTF8.GetString(key)}' was written by a member without the setting Backup, and its value is lost");
            }
            // The value is lost, so delete the key. For a cache, a missing entry is correct, but an empty value would be wrong.
            batch.DeleteRange(key);
        }
        return _leaseRestorer.ResolveLeasesWithUnknownTtl(batch);
    }

    // RaftKv's own records are ignored, because they are derived from the keys or rewritten on demand.
    private static bool IsApplicationRecord(ReadOnlySpan<byte> recordName) =>
        !recordName.StartsWith("raftkv/"u8) && !recordName.SequenceEqual("etcd/members"u8);

    private static int CountApplicationRecords(MvccWriteTransaction batch) =>
        LeaseAndRecordBackupCodec.ListPages(
            LeaseAndRecordBackupCodec.ListerFor(batch), BlobNames.ForRecord([]), LeaseAndRecordBackupCodec.RecordsPerPage)
            .Sum(static page => page.Count(static blob => IsApplicationRecord(BlobNames.ParseRecordName(blob.Name.Span))));

    private void CompareRecord(MvccWriteTransaction batch, in BackupEntry record)
    {
        // Collect all transient-value rules, because even a rule that was added after the target revision has dropped earlier values.
        if (TransientValueRuleRecords.TryParseRule(record.Key.Span, record.Value) is { } rule)
            _transientRules.Add(rule);
        if (!IsApplicationRecord(record.Key.Span))
            return;
        if (batch.GetBlob(BlobNames.ForRecord(record.Key.Span)) is { } blob
            && StoredRecordTable.Decode("", blob).Value.Span.SequenceEqual(record.Value.Span))
            _matchingRecordCount++;
        else
            _recordsDiffer = true;
    }

    private void ApplyMetadataChange(MvccWriteTransaction batch, MetadataChange change)
    {
        if (change.Kind == MetadataChangeKind.MetadataRecordWritten)
            LeaseAndRecordBackupCodec.PutRecord(batch, change.RecordNameOrKey, change.Value);
        else if (change.Kind == MetadataChangeKind.MetadataRecordDeleted)
            batch.DeleteBlob(BlobNames.ForRecord(change.RecordNameOrKey));
        else if (change.Kind == MetadataChangeKind.LeaseGrantedOrExtended)
            LeaseAndRecordBackupCodec.PutLease(batch, change.LeaseId, change.TimeToLiveMillis);
        else if (change.Kind == MetadataChangeKind.LeaseEnded)
            batch.DeleteBlob(BlobNames.ForLease(change.LeaseId));
        else if (Convert.ToHexString(change.RecordNameOrKey) is var hexKey && _possiblyLostValues.GetValueOrDefault(hexKey) == change.Revision)
            _possiblyLostValues.Remove(hexKey);
    }

    private RaftKvException InexactStateError(string reason) => BackupCatalog.CreateRestoreError(
        $"Revision {targetRevision} cannot be restored exactly from {file}: {reason}. "
            + $"Restore revision {lastExactRevision} or {file.Revision} instead.");
}
