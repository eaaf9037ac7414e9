using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// Remembers at which revisions leases and records have recently changed, so that a backup can restore them for every revision. It is kept in
/// memory by each member that saves backups, and is not replicated. The oldest changes are forgotten when it is full.
/// </summary>
internal sealed class MetadataChangeJournal
{
    private const long BytesMax = 2 << 20;
    private const int OverheadBytesPerChange = 96;

    private readonly Lock _lock = new();
    private Queue<(long Index, MetadataChange Change)> _changes = new();
    private MvccStore? _store;
    private long _totalBytes;

    // Every change after this log entry is known, up to the command that is running.
    private long _gaplessAfterLogIndex;
    private long _currentLogIndex;

    public ChangedLeaseLog ChangedLeases { get; } = new();

    /// <summary>
    /// Begins a batch. It resets the journal if the store was replaced, and discards the changes of a previous batch that was dropped.
    /// </summary>
    public void BeginBatch(MvccStore store)
    {
        lock (_lock)
        {
            long appliedIndex = store.Applied.Index;
            if (_store != store)
            {
                _changes.Clear();
                ChangedLeases.Restart(store, appliedIndex);
                (_store, _totalBytes, _gaplessAfterLogIndex, _currentLogIndex) = (store, 0, appliedIndex, appliedIndex);
            }
            else if (_currentLogIndex > appliedIndex)
            {
                _changes = new(_changes.Where(entry => entry.Index <= appliedIndex));
                (_totalBytes, _currentLogIndex) = (_changes.Sum(static entry => EstimateSizeBytes(entry.Change)), appliedIndex);
            }
        }
    }

    public void BeginCommand(long logIndex) => _currentLogIndex = logIndex;

    /// <summary>Called for a command whose changes are not recorded. The journal is then complete only after that command.</summary>
    public void MarkCommandUnrecorded()
    {
        lock (_lock)
            _gaplessAfterLogIndex = _currentLogIndex;
        ChangedLeases.Restart(_store!, _currentLogIndex);
    }

    public void AddRecordChanges(IReadOnlyList<RecordChange> changes, long revision)
    {
        foreach (RecordChange change in changes.Where(static change => BlobNames.IsBackedUpRecord(change.Name)))
        {
            Add(new MetadataChange(change.IsDeletion ? MetadataChangeKind.MetadataRecordDeleted : MetadataChangeKind.MetadataRecordWritten, revision)
            {
                RecordNameOrKey = KeyRange.ToUtf8(change.Name), Value = change.Value.ToArray(),
            });
        }
    }

    public void AddLeaseChange(in LeaseChange change, long revision) =>
        Add(new MetadataChange(change.Record is null ? MetadataChangeKind.LeaseEnded : MetadataChangeKind.LeaseGrantedOrExtended, revision)
        {
            LeaseId = change.Id, TimeToLiveMillis = change.Record?.TimeToLiveMillis ?? 0,
        });

    /// <summary>
    /// Records a put of an empty value. Keys under <c>raftkv/</c> are skipped: a restore handles them itself, and replicated objects write an empty
    /// value with every command.
    /// </summary>
    public void AddPutIfValueEmpty(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long revision)
    {
        if (value.IsEmpty && !key.StartsWith("raftkv/"u8))
            Add(new MetadataChange(MetadataChangeKind.EmptyValueWritten, revision) { RecordNameOrKey = key.ToArray() });
    }

    /// <summary>The changes after a log entry and before a revision, in order; null if some are not known.</summary>
    public MetadataChange[]? TryGetChanges(MvccStore store, long afterLogIndex, long beforeRevision)
    {
        lock (_lock)
        {
            return _store != store || _gaplessAfterLogIndex > afterLogIndex
                ? null
                : [.. _changes.Where(entry => entry.Index > afterLogIndex && entry.Change.Revision < beforeRevision).Select(entry => entry.Change)];
        }
    }

    private static long EstimateSizeBytes(in MetadataChange change) => OverheadBytesPerChange + change.RecordNameOrKey.Length + change.Value.Length;

    private void Add(in MetadataChange change)
    {
        lock (_lock)
        {
            _changes.Enqueue((_currentLogIndex, change));
            for (_totalBytes += EstimateSizeBytes(change); _totalBytes > BytesMax;)
            {
                (long logIndex, MetadataChange oldestChange) = _changes.Dequeue();
                (_gaplessAfterLogIndex, _totalBytes) = (Math.Max(_gaplessAfterLogIndex, logIndex), _totalBytes - EstimateSizeBytes(oldestChange));
            }
        }
    }
}
