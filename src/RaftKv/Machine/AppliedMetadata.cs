using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>What the applied commands have changed besides keys. Any thread can read it without a transaction.</summary>
internal sealed class AppliedMetadata
{
    private volatile IReadOnlyList<StoreAlarm> _alarms = [];
    private volatile ClusterClockRecord _clockRecord = ClusterClockRecord.None;
    private volatile ErasureRecord _erasureRecord = ErasureRecord.None;
    private long _recordChangeGeneration;
    private long _userErasureRequestRevision;
    private long _spaceReserveCreditBytes;

    /// <summary>The active alarms.</summary>
    public IReadOnlyList<StoreAlarm> Alarms => _alarms;

    /// <summary>The last applied reading of the cluster's clock.</summary>
    public ClusterClockRecord ClockRecord => _clockRecord;

    /// <summary>The last applied state of the erasure.</summary>
    public ErasureRecord ErasureRecord => _erasureRecord;

    /// <summary>
    /// The revision of the last request for an erasure that came from a caller. It is not stored, so after a start it is that of any last request.
    /// </summary>
    public long UserErasureRequestRevision => Volatile.Read(ref _userErasureRequestRevision);

    /// <summary>Increases whenever records may have changed, so that copies of them can be recognized as stale.</summary>
    public long RecordChangeGeneration => Volatile.Read(ref _recordChangeGeneration);

    /// <summary>
    /// By how much the applied commands have extended the reserve (<see cref="ReservedSpaceAccessReason.FreesSpace"/>). The total is not stored.
    /// </summary>
    public long SpaceReserveCreditBytes => Volatile.Read(ref _spaceReserveCreditBytes);

    public void LoadAlarms(MvccStore store) => _alarms = StoredAlarmTable.ReadAll(store);

    public void LoadErasureAndClock(MvccReadTransaction view)
    {
        ErasureRecord erasure = ErasureRecord.Read(view);
        Volatile.Write(ref _userErasureRequestRevision, erasure.RequestedRevision);
        _clockRecord = ClusterClockRecord.Read(view);
        _erasureRecord = erasure;
    }

    /// <summary>Takes over the changes of a committed batch.</summary>
    public void Update(CommandRunner batch)
    {
        if (batch.MayHaveChangedRecords)
            MarkRecordsChanged();
        _clockRecord = batch.Leases.ClockRecord ?? _clockRecord;
        _alarms = batch.Alarms.ActiveAlarms;
        Volatile.Write(ref _spaceReserveCreditBytes, _spaceReserveCreditBytes + batch.SpaceReserveCreditBytes);
        Volatile.Write(ref _userErasureRequestRevision, batch.UserErasureRequestRevision ?? _userErasureRequestRevision);
        _erasureRecord = batch.ChangedErasureRecord ?? _erasureRecord;
    }

    public void MarkRecordsChanged() => Interlocked.Increment(ref _recordChangeGeneration);
}
