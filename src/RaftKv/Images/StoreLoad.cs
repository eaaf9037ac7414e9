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
/// Fills the store of a member that is being founded with what another system of the same data model held: first the versions, then what its log did
/// since, entry by entry. See <see cref="StoreRecovery.Found"/>.
/// </summary>
/// <remarks>
/// One call stands for each entry. From <see cref="BeginUndecided"/> on the entries are not in the state but go to the member's log; here their
/// effect is seen all the same, so that those behind them can be judged.
/// </remarks>
public sealed class StoreLoad : IDisposable
{
    // Much is put in any order, so what does not fit is read and written again and again.
    private const long CacheBytesMin = 64L << 20;
    private const long CacheBytesMax = 1L << 30;

    private const long BatchBytesMax = 8 << 20;
    private const int BatchVersionsMax = 50_000;

    // All that is loaded has the same, on whichever member: who was granted a lease, or changed a record, before that is of no account.
    private const long FormerEntry = 1;

    private readonly MvccStore _store;
    private readonly List<Command> _undecided = [];
    private MvccWriteTransaction _batch;
    private CommandRunner _runner;
    private long _batchBytes;
    private int _batchVersions;
    private bool _isUndecided;

    internal StoreLoad(IStorageDirectory directory)
    {
        long cacheBytes = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, CacheBytesMin, CacheBytesMax);
        _store = MvccStore.Open(directory, new MvccOptions { CacheBytes = cacheBytes, CheckpointBytes = long.MaxValue / 4 });
        (_batch, _runner) = Begin();
        _batch.RaiseFormat(MachineFormat.StoreFormat(MachineFormat.Second));
    }

    /// <summary>The newest revision so far.</summary>
    public long Revision => _batch.Revision;

    internal IReadOnlyList<Command> Undecided => _undecided;

    /// <summary>Adds a version, or a deletion: <see cref="MvccWriteTransaction.Load"/>. All come before the first entry.</summary>
    /// <exception cref="ArgumentException">It does not follow the one before, or its key is longer than <see
    /// cref="MvccStore.KeyBytesMax"/>.</exception>
    public void Add(in StoredVersion version)
    {
        // A batch is visible as a whole, so a revision is not parted.
        if ((_batchBytes > BatchBytesMax || _batchVersions > BatchVersionsMax) && version.Revision > _batch.Revision)
            Commit(default);
        _batch.Load(version);
        _batchBytes += version.Key.Length + version.Value.Length;
        _batchVersions++;
    }

    /// <summary>Ends the versions.</summary>
    /// <param name="revision">The newest revision, which may have left no version.</param>
    /// <param name="compactedRevision">The revision up to which history was compacted; 0 for none.</param>
    public void EndVersions(long revision, long compactedRevision)
    {
        if (revision > _batch.Revision)
            _batch.SkipRevisions(revision - _batch.Revision);
        if (compactedRevision > 0)
            _batch.Compact(compactedRevision);
    }

    /// <summary>The alarms that are on.</summary>
    public IReadOnlyList<StoreAlarm> ListAlarms() => StoredAlarms.ReadAll(_batch);

    /// <summary>How long a lease lives that is there.</summary>
    public TimeSpan TimeToLive(long id) => TimeSpan.FromMilliseconds(LeaseRecord.Decode(_batch.GetBlob(BlobNames.Lease(id))).TimeToLive);

    /// <summary>Whether a lease lives.</summary>
    public bool HasLease(long id) => _batch.GetBlob(BlobNames.Lease(id)) is not null;

    /// <summary>The keys that hang on a lease.</summary>
    public IReadOnlyList<ReadOnlyMemory<byte>> KeysOfLease(long id) => _batch.KeysOfLease(id);

    /// <summary>What a record holds; empty when there is none.</summary>
    public ReadOnlyMemory<byte> GetRecord(string name) =>
        _batch.GetBlob(BlobNames.Record(KeyRange.Bytes(name))) is { } blob ? StoredRecords.Read(name, blob).Value : default;

    /// <summary>An entry that changes nothing.</summary>
    /// <param name="at">Its place in the log.</param>
    public void Pass(LogPosition at)
    {
        if (_isUndecided)
            _undecided.Add(new Command(at, default));
    }

    /// <summary>An entry that puts, deletes, or runs a transaction.</summary>
    /// <returns>Whether it ran; when it names what there is not, nothing is changed.</returns>
    public bool Run(LogPosition at, Operation operation) => Run(at, new OperationCommand(operation));

    /// <summary>An entry that compacts the history.</summary>
    /// <returns>Whether there was so much to compact.</returns>
    public bool Compact(LogPosition at, long revision) => Run(at, new CompactCommand(revision));

    /// <summary>An entry that ends a lease, and deletes its keys.</summary>
    /// <returns>Whether there was such a lease.</returns>
    public bool EndLease(LogPosition at, long id) => Run(at, new RevokeLeaseCommand(id));

    /// <summary>An entry that grants leases, or tells how much is left of them; or what was granted before the first entry.</summary>
    public void SetLeases(LogPosition at, params IReadOnlyList<ImageLease> leases)
    {
        ArgumentNullException.ThrowIfNull(leases);
        Run(at, new PlaceBlobsCommand(
        [
            .. leases.Select(lease => new PlacedBlob(BlobNames.Lease(lease.Id), new LeaseRecord(
                (long)lease.TimeToLive.TotalMilliseconds, FormerEntry, (long)lease.Remaining.TotalMilliseconds).Encode())),
        ]));
    }

    /// <summary>An entry that turns an alarm on or off; or one that was on before the first entry.</summary>
    public void SetAlarm(LogPosition at, StoreAlarm alarm, bool isOn)
    {
        ArgumentNullException.ThrowIfNull(alarm);
        Run(at, new PlaceBlobsCommand([new PlacedBlob(BlobNames.Alarm((byte)alarm.Kind, alarm.Member.Value), StoredAlarms.Write(alarm), !isOn)]));
    }

    /// <summary>An entry that changes a record; or what it held before the first entry.</summary>
    public void SetRecord(LogPosition at, string name, ReadOnlySpan<byte> value) =>
        Run(at, new PlaceBlobsCommand([new PlacedBlob(BlobNames.Record(KeyRange.Bytes(name)), StoredRecords.Write(value, FormerEntry))]));

    /// <summary>The entries that follow may not be committed.</summary>
    /// <param name="at">The last one that is.</param>
    public void BeginUndecided(LogPosition at)
    {
        Commit(at);
        _isUndecided = true;
    }

    /// <summary>Makes the state durable.</summary>
    internal void Complete()
    {
        Invariant.Check(_isUndecided);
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
        Command entry = new(at, CommandCodec.Write(command), MachineFormat.Newest);
        if (_isUndecided)
            _undecided.Add(entry);
        else if ((_batchBytes += entry.Payload.Length) > BatchBytesMax)
            Commit(default);
        return _runner.Run(entry, isAwaited: false).Status is StoreStatus.Applied or StoreStatus.AppliedUnanswered;
    }

    private void Commit(LogPosition at)
    {
        _batch.Commit(new StorePosition(at.Term.Value, at.Index.Value));
        if (_store.CheckpointDue)
            _store.Checkpoint();
        (_batch, _runner) = Begin();
    }

    private (MvccWriteTransaction Batch, CommandRunner Runner) Begin()
    {
        (_batchBytes, _batchVersions) = (0, 0);
        MvccWriteTransaction batch = _store.BeginWrite();
        return (batch, new CommandRunner(batch, new SessionTable(), StoredAlarms.ReadAll(batch), static () => { }));
    }
}
