using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Images;

/// <summary>
/// Imports data from another system with the same data model, such as etcd, into a new member's store. Load the versions first, and then replay the
/// source's log entry by entry. See <see cref="StoreRecovery.Found"/>.
/// </summary>
/// <remarks>
/// Make one call for each log entry. After <see cref="BeginUndecided"/>, entries go to the member's log instead of its store. This class still shows
/// their effects, so that you can evaluate the entries that follow.
/// </remarks>
internal sealed class StoreLoad : IDisposable
{
    // Keys are loaded in random order, so pages that do not fit in the cache are read and written repeatedly.
    private const long CacheBytesMin = 64L << 20;
    private const long CacheBytesMax = 1L << 30;

    private const long BatchBytesMax = 8 << 20;
    private const int BatchVersionsMax = 50_000;

    // The version of all imported leases and records. It is a constant, so that it is the same on all members. The source's log index is irrelevant.
    private const long LeaseAndRecordVersion = 1;

    private readonly MvccStore _store;
    private readonly int _machineFormat;
    private readonly List<Command> _uncommittedCommands = [];
    private MvccWriteTransaction _batch;
    private CommandRunner _runner;
    private long _batchBytes;
    private int _batchVersionCount;
    private bool _isPastCommitIndex;

    internal StoreLoad(IStorageDirectory directory, int machineFormat)
    {
        _machineFormat = machineFormat;
        long cacheBytes = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, CacheBytesMin, CacheBytesMax);
        // No version may wait outside its leaf, because nothing merges them during the load.
        _store = MvccStore.OpenUnguarded(
            directory, new MvccOptions { CacheBytes = cacheBytes, CheckpointBytes = long.MaxValue / 4, SettledBytesMax = long.MaxValue });
        (_batch, _runner) = BeginBatch();
        _batch.RaiseFormat(MachineFormat.StoreFileFormatFor(machineFormat));
    }

    /// <summary>The latest revision that was loaded.</summary>
    public long Revision => _batch.Revision;

    /// <summary>The bytes in use in the store's file, as of the last committed batch.</summary>
    internal long UsedBytes => _store.UsedBytes;

    internal IReadOnlyList<Command> UncommittedCommands => _uncommittedCommands;

    /// <summary>The open batch. It is valid until the next call of this class.</summary>
    internal MvccWriteTransaction Batch => _batch;

    /// <summary>Adds a version or a deletion; see <see cref="MvccWriteTransaction.Load"/>. Add all versions before the first log entry.</summary>
    /// <exception cref="ArgumentException">The version is out of order, or its key is longer than <see cref="MvccStore.KeyBytesMax"/>.</exception>
    public void Add(in StoredVersion version)
    {
        // Commit only between revisions. A committed batch becomes visible, and must not expose part of a revision.
        if ((_batchBytes > BatchBytesMax || _batchVersionCount > BatchVersionsMax) && version.Revision > _batch.Revision)
            CommitBatch(default);
        _batch.Load(version);
        _batchBytes += version.Key.Length + version.Value.Length;
        _batchVersionCount++;
    }

    /// <summary>Marks the end of the versions.</summary>
    /// <param name="revision">The latest revision, even if no version of it remains.</param>
    /// <param name="compactedRevision">The revision up to which history was compacted; 0 for none.</param>
    public void EndVersions(long revision, long compactedRevision)
    {
        if (revision > _batch.Revision)
            _batch.SkipRevisions(revision - _batch.Revision);
        if (compactedRevision > 0)
            _batch.Compact(compactedRevision);
    }

    /// <summary>Lists the active alarms.</summary>
    public IReadOnlyList<StoreAlarm> ListAlarms() => StoredAlarmTable.ReadAll(_batch);

    /// <summary>Returns the time to live of an existing lease.</summary>
    public TimeSpan TimeToLive(long id) => TimeSpan.FromMilliseconds(LeaseRecord.Decode(_batch.GetBlob(BlobNames.ForLease(id))).TimeToLiveMillis);

    /// <summary>Whether a lease exists.</summary>
    public bool HasLease(long id) => _batch.GetBlob(BlobNames.ForLease(id)) is not null;

    /// <summary>Lists the keys that are attached to a lease.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long id) => _batch.KeysOfLease(id);

    /// <summary>Returns a record's value, or an empty value if the record does not exist.</summary>
    public ReadOnlyMemory<byte> GetRecord(string name) =>
        _batch.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(name))) is { } blob ? StoredRecordTable.Decode(name, blob).Value : default;

    /// <summary>Replays an entry that changes nothing.</summary>
    /// <param name="at">The entry's position in the log.</param>
    public void Pass(LogPosition at)
    {
        if (_isPastCommitIndex)
            _uncommittedCommands.Add(new Command(at, default));
    }

    /// <summary>Replays a put, a delete or a transaction.</summary>
    /// <returns>Whether the operation ran. If it refers to something that does not exist, nothing is changed.</returns>
    public bool Run(LogPosition at, Operation operation) => Run(at, new OperationCommand(operation));

    /// <summary>Replays a compaction.</summary>
    /// <returns>Whether the revision could be compacted.</returns>
    public bool Compact(LogPosition at, long revision) => Run(at, new CompactCommand(revision));

    /// <summary>Replays the revocation of a lease, which deletes its keys.</summary>
    /// <returns>Whether the lease existed.</returns>
    public bool EndLease(LogPosition at, long id) => Run(at, new RevokeLeaseCommand(id));

    /// <summary>Replays an entry that grants leases or updates their remaining time. Before the first entry, it loads the existing leases.</summary>
    public void SetLeases(LogPosition at, params IReadOnlyList<ImageLease> leases)
    {
        ArgumentNullException.ThrowIfNull(leases);
        Run(at, new WriteBlobsCommand(
        [
            .. leases.Select(
                lease => new BlobChange(
                    BlobNames.ForLease(lease.Id),
                    new LeaseRecord((long)lease.TimeToLive.TotalMilliseconds, LeaseAndRecordVersion, (long)lease.Remaining.TotalMilliseconds)
                        .Encode())),
        ]));
    }

    /// <summary>Replays an entry that raises or clears an alarm. Before the first entry, it loads an active alarm.</summary>
    public void SetAlarm(LogPosition at, StoreAlarm alarm, bool isOn)
    {
        ArgumentNullException.ThrowIfNull(alarm);
        Run(at, new WriteBlobsCommand(
            [new BlobChange(BlobNames.ForAlarm((byte)alarm.Kind, alarm.Member.Value), StoredAlarmTable.Encode(alarm), !isOn)]));
    }

    /// <summary>Replays an entry that changes a record. Before the first entry, it loads an existing record.</summary>
    public void SetRecord(LogPosition at, string name, ReadOnlySpan<byte> value) =>
        Run(at, new WriteBlobsCommand(
            [new BlobChange(BlobNames.ForRecord(KeyRange.ToUtf8(name)), StoredRecordTable.Encode(value, LeaseAndRecordVersion))]));

    /// <summary>Marks the point after which entries might not be committed.</summary>
    /// <param name="at">The position of the last committed entry.</param>
    public void BeginUndecided(LogPosition at)
    {
        CommitBatch(at);
        _isPastCommitIndex = true;
    }

    /// <summary>Makes the state durable.</summary>
    internal void Complete()
    {
        Invariant.Check(_isPastCommitIndex);
        _batch.Dispose();
        _store.Checkpoint();
    }

    /// <summary>Closes the store.</summary>
    public void Dispose()
    {
        _batch.Dispose();
        _store.Dispose();
    }

    private bool Run(LogPosition at, StoreCommand command)
    {
        Command entry = new(at, CommandCodec.Encode(command), _machineFormat);
        if (_isPastCommitIndex)
            _uncommittedCommands.Add(entry);
        else if ((_batchBytes += entry.Payload.Length) > BatchBytesMax)
            CommitBatch(default);
        return _runner.Run(entry, isAwaited: false).Status is StoreCommandStatus.Applied or StoreCommandStatus.AppliedWithoutResponse;
    }

    private void CommitBatch(LogPosition position)
    {
        _batch.Commit(new StorePosition(position.Term.Value, position.Index.Value));
        if (_store.CheckpointDue)
            _store.Checkpoint();
        (_batch, _runner) = BeginBatch();
    }

    private (MvccWriteTransaction Batch, CommandRunner Runner) BeginBatch()
    {
        (_batchBytes, _batchVersionCount) = (0, 0);
        MvccWriteTransaction batch = _store.BeginWrite();
        return (batch, new CommandRunner(batch, new SessionTable(), StoredAlarmTable.ReadAll(batch), static () => { }));
    }
}
