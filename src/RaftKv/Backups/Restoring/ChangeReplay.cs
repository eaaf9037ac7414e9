using System.Buffers;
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

    // For a lease that began and ended between two files.
    private const long UnknownLeaseMilliseconds = 5000;

    // These tell of the members of the cluster that was saved.
    private static readonly string[] MemberRecords = ["etcd/members", "raftkv/older-than-peers"];

    // What the full backup has, the first file may have again.
    private readonly long _fullRevision = store.Revision;
    private readonly HashSet<long> _unknownLeases = [];
    private MvccWriteTransaction _batch = store.BeginWrite();
    private TransientValues[]? _transient;
    private long _batchBytes;
    private int _batchVersions;

    /// <exception cref="InvalidDataException">The file is cut or damaged.</exception>
    public void Apply(BackupName file, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        bool isWhole = file.Revision <= revision;
        ArrayBufferWriter<byte> waiting = new();
        bool hasEnded = false;
        foreach (ReadOnlyMemory<byte> piece in content)
        {
            waiting.Write(piece.Span);
            ReadOnlyMemory<byte> rest = waiting.WrittenMemory;
            while (BackupEntry.TryTake(ref rest, out BackupEntry entry))
            {
                hasEnded = entry.Kind == BackupEntryKind.End && entry.Revision == file.Revision;
                if (entry.Kind == BackupEntryKind.Version)
                    Take(entry, isWhole);
                else if (isWhole || (entry.Kind == BackupEntryKind.Lease && _unknownLeases.Contains(entry.Lease)))
                    TakeTable(entry);
                if ((_batchBytes += entry.Key.Length + entry.Value.Length + 64) > BatchBytesMax)
                    Commit();
            }
            if (rest.Length == waiting.WrittenCount)
                continue;
            waiting.ResetWrittenCount();
            waiting.Write(rest.Span);
        }
        if (!hasEnded || waiting.WrittenCount > 0)
            throw new InvalidDataException("it lacks its last entry");
    }

    /// <summary>Removes what only the old cluster had a use for, and makes the state durable.</summary>
    /// <param name="history">The old cluster's, which the new one's backups go on from.</param>
    public void Complete(ulong history)
    {
        if (revision > _batch.Revision)
            _batch.SkipRevisions(revision - _batch.Revision);
        Clear(BlobNames.Sessions);
        Clear(BlobNames.Alarms);
        foreach (string name in MemberRecords)
            _batch.DeleteBlob(BlobNames.Record(KeyRange.Bytes(name)));
        _batch.PutBlob(BackupState.Blob.Span, StoredRecords.Write(new BackupState { History = history }.Encode().Span, BackupLoader.RecordVersion));
        Commit();
        _batch.Dispose();
        store.Checkpoint();
    }

    public void Dispose() => _batch.Dispose();

    private void Take(in BackupEntry version, bool isWhole)
    {
        if (version.Revision > revision)
        {
            DropIfLost(version.Key);
            return;
        }
        if (version.Revision <= _fullRevision)
            return;
        if (version.Revision < _batch.Revision)
            throw new InvalidDataException($"its revision {version.Revision} comes after {_batch.Revision}");
        _batch.Load(version.ToVersion());
        _batchVersions++;
        if (!isWhole && version.Lease != 0 && _batch.GetBlob(BlobNames.Lease(version.Lease)) is null && _unknownLeases.Add(version.Lease))
            PutLease(version.Lease, UnknownLeaseMilliseconds);
    }

    // A value that the store drops once it is replaced was saved as empty. For a cache no value is right, and an empty one is wrong.
    private void DropIfLost(ReadOnlyMemory<byte> key)
    {
        _transient ??= TransientRecords.Read(_batch);
        if (Array.Exists(_transient, rule => key.Span.StartsWith(rule.KeyPrefix.Span))
            && _batch.Get(key.Span) is { Value.IsEmpty: true } found && found.ModRevision > _fullRevision)
        {
            _batch.BeginCommand();
            _batch.DeleteRange(key);
        }
    }

    private void TakeTable(in BackupEntry entry)
    {
        if (entry.Kind == BackupEntryKind.Leases)
            Clear(BlobNames.Leases);
        else if (entry.Kind == BackupEntryKind.Records)
            Clear(BlobNames.Record([]));
        else if (entry.Kind == BackupEntryKind.Lease)
            PutLease(entry.Lease, entry.TimeToLive);
        else if (entry.Kind == BackupEntryKind.Record)
            _batch.PutBlob(BlobNames.Record(entry.Key.Span), StoredRecords.Write(entry.Value.Span, BackupLoader.RecordVersion));
    }

    private void PutLease(long id, long timeToLive) =>
        _batch.PutBlob(BlobNames.Lease(id), new LeaseRecord(timeToLive, BackupLoader.RecordVersion, timeToLive).Encode().Span);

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
