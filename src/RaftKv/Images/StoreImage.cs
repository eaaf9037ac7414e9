using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Images;

/// <summary>
/// A snapshot of a store's history, leases and records, for export to another system. Reads and writes continue while it is open. Dispose it
/// promptly: until then, the store cannot close or reuse the space of replaced data.
/// </summary>
internal sealed class StoreImage : IDisposable
{
    private readonly ReaderGate _readerGate;
    private readonly MvccReadTransaction _view;
    private int _isClosed;

    internal StoreImage(ReaderGate readerGate, MvccReadTransaction view) => (_readerGate, _view) = (readerGate, view);

    /// <summary>The latest revision.</summary>
    public long Revision => _view.Revision;

    /// <summary>The revision up to which history was compacted; 0 for none.</summary>
    public long CompactedRevision => _view.CompactedRevision;

    /// <summary>
    /// Reads every version in revision order; see <see cref="MvccReadTransaction.ReadVersions(VersionVisitor, long)"/>. It is not thread-safe.
    /// </summary>
    /// <param name="visit">Receives each version. If it throws, reading stops.</param>
    public void ReadVersions(VersionVisitor visit) => _view.ReadVersions(visit);

    /// <summary>Reads every version in storage order; see <see cref="MvccReadTransaction.ReadVersionsUnsorted"/>. It is not thread-safe.</summary>
    /// <param name="visit">Receives each version. If it throws, reading stops.</param>
    public void ReadVersionsUnsorted(VersionVisitor visit) => _view.ReadVersionsUnsorted(visit);

    /// <summary>Lists the leases. Each has its time to live, and the remaining time that a leader last recorded.</summary>
    public IReadOnlyList<ImageLease> ListLeases()
    {
        ClusterTime clusterTime = ClusterClockRecord.Read(_view).Reading.Time;
        // Report at least 1 ms for an overdue lease, because etcd reads a remaining time of zero as the full time to live.
        return LeaseRecord.ReadAll(_view).ConvertAll(lease => new ImageLease(
            lease.Id,
            TimeSpan.FromMilliseconds(lease.Record!.Value.TimeToLiveMillis),
            TimeSpan.FromMilliseconds(Math.Max(1, lease.Record.Value.RemainingMillisAt(clusterTime.MillisOnClockOfLease(lease.Id))))));
    }

    /// <summary>Lists the active alarms.</summary>
    public IReadOnlyList<StoreAlarm> ListAlarms() => StoredAlarmTable.ReadAll(_view);

    /// <summary>Reads a record. Returns null if the record does not exist.</summary>
    /// <param name="name">The record's name.</param>
    public StoreRecord? GetRecord(string name) =>
        _view.GetBlob(BlobNames.ForRecord(KeyRange.ToUtf8(name))) is { } blob ? StoredRecordTable.Decode(name, blob) : null;

    /// <summary>Releases the snapshot.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        _view.Dispose();
        _readerGate.Leave();
    }
}
