using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Objects;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// Works out the state at a revision inside a file of changes. The file's tables show only its end, and a value that the store drops once it is
/// replaced was saved as empty.
/// </summary>
/// <param name="file">The file.</param>
/// <param name="revision">The revision that is restored.</param>
/// <param name="known">The revision up to which earlier files have given the exact state.</param>
internal sealed class PartialFile(BackupName file, long revision, long known)
{
    // For a lease that began and ended inside a file without a journal.
    private const long UnknownLeaseMilliseconds = 5000;

    private readonly HashSet<long> _unknownLeases = [];
    private readonly List<TransientValues> _rules = [];

    // Keys whose value is empty at the revision and was replaced later, by their bytes in hexadecimal.
    private readonly SortedDictionary<string, long> _suspects = new(StringComparer.Ordinal);
    private bool _hasJournal;
    private bool _isInRecords;
    private int _equalRecords;
    private bool _recordsDiffer;

    /// <summary>Takes each entry of the file. Versions up to the revision have been loaded already.</summary>
    public void Take(MvccWriteTransaction batch, in BackupEntry entry)
    {
        switch (entry.Kind)
        {
            case BackupEntryKind.Version when entry.Revision > revision:
                if (batch.Get(entry.Key.Span) is { Value.IsEmpty: true } found && found.ModRevision > known)
                    _suspects[Convert.ToHexString(entry.Key.Span)] = found.ModRevision;
                break;
            case BackupEntryKind.Version when entry.Lease != 0 && entry.Revision > known:
                if (batch.GetBlob(BlobNames.Lease(entry.Lease)) is null && _unknownLeases.Add(entry.Lease))
                    StoreTables.PutLease(batch, entry.Lease, UnknownLeaseMilliseconds);
                break;
            case BackupEntryKind.Lease when !_hasJournal && _unknownLeases.Contains(entry.Lease):
                StoreTables.PutLease(batch, entry.Lease, entry.TimeToLive);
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

    /// <exception cref="RaftKvException">The file does not hold the exact state.</exception>
    public void Complete(MvccWriteTransaction batch)
    {
        if (_isInRecords && !_hasJournal && revision > known && (_recordsDiffer || _equalRecords != CountRecords(batch)))
            throw Unknown("users or other records changed, and the file does not say at which revision");
        _rules.AddRange(TransientRecords.Read(batch));
        batch.BeginCommand();
        foreach (byte[] key in _suspects.Keys.Select(Convert.FromHexString).Where(key => DroppedValues.MayBeDropped(_rules, key)))
        {
            if (key.AsSpan().StartsWith(KeyRange.Bytes(ObjectKeys.Root)))
                throw Unknown($"'{Encoding.UTF8.GetString(key)}' was written by a member without the setting Backup, and its value is lost");
            // For a cache no value is right, and an empty one is wrong.
            batch.DeleteRange(key);
        }
    }

    // The library's own records follow from the keys, or are written again when they are needed.
    private static bool IsOfApplication(ReadOnlySpan<byte> record) => !record.StartsWith("raftkv/"u8) && !record.SequenceEqual("etcd/members"u8);

    private static int CountRecords(MvccWriteTransaction batch) =>
        StoreTables.Pages((prefix, after, count) => batch.ListBlobs(prefix.Span, after.Span, count), BlobNames.Record([]), StoreTables.PageRecords)
            .Sum(static page => page.Count(static blob => IsOfApplication(BlobNames.RecordOf(blob.Name.Span))));

    private void Compare(MvccWriteTransaction batch, in BackupEntry record)
    {
        // A rule that was added after the revision has dropped values of before it too.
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
