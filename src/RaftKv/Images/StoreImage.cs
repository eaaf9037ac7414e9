using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Images;

/// <summary>
/// All that a store held at one moment, for writing it in another system's form: the history, the leases and the records. Reads and writes go on
/// beside it; while it is open, closing the store waits, and its file grows by what is replaced.
/// </summary>
public sealed class StoreImage : IDisposable
{
    private readonly ReaderGate _readers;
    private readonly MvccReadTransaction _view;
    private int _isClosed;

    internal StoreImage(ReaderGate readers, MvccReadTransaction view) => (_readers, _view) = (readers, view);

    /// <summary>The newest revision.</summary>
    public long Revision => _view.Revision;

    /// <summary>The revision up to which history was compacted; 0 for none.</summary>
    public long CompactedRevision => _view.CompactedRevision;

    /// <summary>Reads every version in the order of revisions: <see cref="MvccReadTransaction.ReadVersions(VersionVisitor)"/>. Used by one
    /// thread at a time.</summary>
    /// <param name="visit">Takes the versions; an exception of its own ends the reading.</param>
    public void ReadVersions(VersionVisitor visit) => _view.ReadVersions(visit);

    /// <summary>Reads every version in the order in which they lie: <see cref="MvccReadTransaction.ReadVersionsUnsorted"/>. Used by one thread at
    /// a time.</summary>
    /// <param name="visit">Takes the versions; an exception of its own ends the reading.</param>
    public void ReadVersionsUnsorted(VersionVisitor visit) => _view.ReadVersionsUnsorted(visit);

    /// <summary>The leases, with the time that each lives and what was left of it when a leader last said so.</summary>
    public IReadOnlyList<ImageLease> ListLeases() =>
    [
        .. LeaseRecord.ReadAll(_view).Select(lease => new ImageLease(
            lease.Id, TimeSpan.FromMilliseconds(lease.Record!.Value.TimeToLive), TimeSpan.FromMilliseconds(lease.Record.Value.Remaining))),
    ];

    /// <summary>The alarms that were on.</summary>
    public IReadOnlyList<StoreAlarm> ListAlarms() => StoredAlarms.ReadAll(_view);

    /// <summary>A record; null when there is none.</summary>
    /// <param name="name">Its name.</param>
    public StoreRecord? GetRecord(string name) =>
        _view.GetBlob(BlobNames.Record(KeyRange.Bytes(name))) is { } blob ? StoredRecords.Read(name, blob) : null;

    /// <summary>Lets the store go on without it.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        _view.Dispose();
        _readers.Leave();
    }
}
