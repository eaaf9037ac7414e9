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
/// <param name="revision">The revision to restore.</param>
/// <param name="known">The revision up to which earlier files provided the exact state.</param>
internal sealed class PartialFile(BackupName file, long revision, long known)
{
    private readonly MissingLeases _leases = new();
    private readonly List<TransientValues> _rules = [];

    // Keys whose value may be lost: it is empty at the target revision and was overwritten later. Maps the key, in hex, to its mod revision.
    private readonly SortedDictionary<string, long> _suspects = new(StringComparer.Ordinal);
    private bool _hasJournal;
    private bool _isInRecords;
    private int _equalRecords;
    private bool _recordsDiffer;

    /// <summary>Processes one entry of the file. The caller has already loaded it if it is a version up to the target revision.</summary>
    public void Take(MvccWriteTransaction batch, in BackupEntry entry)
    {
        switch (entry.Kind)
        {
            case BackupEntryKind.Version when entry.Revision > revision:
                if (batch.Get(entry.Key.Span) is { Value.IsEmpty: true } found && found.ModRevision > known)
                    _suspects[Convert.ToHexString(entry.Key.Span)] = found.ModRevision;
                break;
            case BackupEntryKind.Version when entry.Lease != 0 && entry.Revision > known:
                _leases.NoteVersion(batch, entry);
                break;
            case BackupEntryKind.Leases when !_hasJournal && revision > known:
                // Without a journal, it is unknown which leases were renewed before the target revision, so renew them all.
                StoreTables.RenewLeases(batch);
                break;
            case BackupEntryKind.Lease when !_hasJournal && revision > known:
                _leases.NoteLease(batch, entry.Lease, entry.TimeToLive);
                break;
            case BackupEntryKind.Records:
                _isInRecords = true;
                break;
            case BackupEntryKind.Record when _isInRecords:
                Compare(batch, entry);
                break;
            case BackupEntryKind.Record:
                _hasJournal = true;
                if (JournalEntries.Read(entry) is { } change && change.Revision <= revision)
                    Apply(batch, change);
                break;
            default:
                break;
        }
    }

    /// <returns>A warning about facts that the file lacks, or null.</returns>
    /// <exception cref="RaftKvException">The file does not hold the exact state.</exception>
    public string? Complete(MvccWriteTransaction batch)
    {
        if (_isInRecords && !_hasJournal && revision > known && (_recordsDiffer || _equalRecords != CountRecords(batch)))
            throw Unknown("users or other records changed, and the file does not say at which revision");
        _rules.AddRange(TransientRecords.Read(batch));
        batch.BeginCommand();
        foreach (byte[] key in _suspects.Keys.Select(Convert.FromHexString).Where(key => DroppedValues.MayBeDropped(_rules, key)))
        {
            if (key.AsSpan().StartsWith(KeyRange.Bytes(ObjectKeys.Root)))
                throw Unknown($"'{Encoding.UTF8.GetString(key)}' was written by a member without the setting Backup, and its value is lost");
            // The value is lost, so delete the key. For a cache, a missing entry is correct, but an empty value would be wrong.
            batch.DeleteRange(key);
        }
        return _leases.Complete(batch);
    }

    // RaftKv's own records are ignored, because they are derived from the keys or rewritten on demand.
    private static bool IsOfApplication(ReadOnlySpan<byte> record) => !record.StartsWith("raftkv/"u8) && !record.SequenceEqual("etcd/members"u8);

    private static int CountRecords(MvccWriteTransaction batch) =>
        StoreTables.Pages(StoreTables.Of(batch), BlobNames.Record([]), StoreTables.PageRecords)
            .Sum(static page => page.Count(static blob => IsOfApplication(BlobNames.RecordOf(blob.Name.Span))));

    private void Compare(MvccWriteTransaction batch, in BackupEntry record)
    {
        // Collect all transient-value rules, because even a rule that was added after the target revision has dropped earlier values.
        if (TransientRecords.Parse(record.Key.Span, record.Value) is { } rule)
            _rules.Add(rule);
        if (!IsOfApplication(record.Key.Span))
            return;
        if (batch.GetBlob(BlobNames.Record(record.Key.Span)) is { } blob && StoredRecords.Read("", blob).Value.Span.SequenceEqual(record.Value.Span))
            _equalRecords++;
        else
            _recordsDiffer = true;
    }

    private void Apply(MvccWriteTransaction batch, TableChange change)
    {
        if (change.Kind == TableChangeKind.RecordPut)
            StoreTables.PutRecord(batch, change.Name, change.Value);
        else if (change.Kind == TableChangeKind.RecordDeleted)
            batch.DeleteBlob(BlobNames.Record(change.Name));
        else if (change.Kind == TableChangeKind.LeaseGranted)
            StoreTables.PutLease(batch, change.Lease, change.TimeToLive);
        else if (change.Kind == TableChangeKind.LeaseEnded)
            batch.DeleteBlob(BlobNames.Lease(change.Lease));
        else if (Convert.ToHexString(change.Name) is var key && _suspects.GetValueOrDefault(key) == change.Revision)
            _suspects.Remove(key);
    }

    private RaftKvException Unknown(string reason) => BackupCatalog.Refusal(
        $"Revision {revision} cannot be restored exactly from {file}: {reason}. Restore revision {known} or {file.Revision} instead.");
}
