using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Decides which leases a change file holds, and encodes them.</summary>
/// <remarks>
/// Before machine format 9, any change saves the whole table, with remaining times. From then on, a file has the cluster's clock and the leases that
/// changed, with their deadlines. It has the whole table only at the start of a chain, and if this member does not know what has changed.
/// </remarks>
internal sealed class LeaseSectionEncoder
{
    private const int LeasesPerPiece = 4096;

    // Replaces the table's digest after a file with changes, because computing it would read the whole table.
    private const long UnknownDigest = 0;

    private readonly BackupJob _job;
    private readonly MvccReadTransaction _view;
    private readonly LeaseAndRecordBackupCodec.BlobLister _listBlobs;
    private readonly BackupState? _previous;
    private readonly ClusterTime? _clusterTime;

    // Null if the file has the whole table.
    private readonly long[]? _changedLeaseIds;

    /// <param name="job">The job that holds the view.</param>
    /// <param name="view">The view of the store.</param>
    /// <param name="listBlobs">Lists the view's blobs.</param>
    /// <param name="previous">The state as of the preceding file, or null if the file must not depend on it.</param>
    /// <param name="changedLeaseIds">The leases that changed since the preceding file, or null if they are not known.</param>
    /// <param name="format">The active machine format.</param>
    public LeaseSectionEncoder(
        BackupJob job, MvccReadTransaction view, LeaseAndRecordBackupCodec.BlobLister listBlobs, BackupState? previous, long[]? changedLeaseIds,
        int format)
    {
        (_job, _view, _listBlobs, _previous) = (job, view, listBlobs, previous);
        ClusterClockRecord clockRecord = job.ReadFromOpenView(() => ClusterClockRecord.Read(view));
        _clusterTime = clockRecord == ClusterClockRecord.None ? null : clockRecord.Reading.Time;
        Clock = MachineFormat.BacksUpLeaseChanges(format) ? clockRecord.Reading.Time : null;
        if (Clock is not null && previous?.LeaseClock is not null && changedLeaseIds is not null)
        {
            (_changedLeaseIds, Digest) = (changedLeaseIds, changedLeaseIds.Length == 0 ? previous.LeaseAndRecordDigests.Leases : UnknownDigest);
            return;
        }
        Digest = LeaseAndRecordBackupCodec.ComputeDigest(EncodeTable());
        if (previous?.LeaseAndRecordDigests.Leases == Digest && previous.LeaseClock.HasValue == Clock.HasValue)
            _changedLeaseIds = [];
    }

    /// <summary>The next value of <see cref="BackupState.LeaseClock"/>.</summary>
    public ClusterTime? Clock { get; }

    /// <summary>The table's part of the next <see cref="BackupState.LeaseAndRecordDigests"/>.</summary>
    public long Digest { get; }

    /// <summary>Whether the file holds no lease.</summary>
    public bool IsEmpty => _changedLeaseIds is [];

    /// <summary>Whether the leases alone are a reason for a file. It may read the whole table.</summary>
    public bool NeedsFile()
    {
        if (Clock is not { } now || _previous is null)
            return !IsEmpty;
        if (_previous.LeaseClock is { } savedClock)
            return !IsEmpty || LeaseAndRecordBackupCodec.HasRemainingTimeChanged(_listBlobs, savedClock, now);
        // The previous file predates machine format 9, so its digest is of the old encoding. Compare in that encoding, or activating the format
        // would make an idle cluster write a file although no lease has changed.
        return _previous.LeaseAndRecordDigests.Leases
            != LeaseAndRecordBackupCodec.ComputeDigest(LeaseAndRecordBackupCodec.EncodeLeases(_listBlobs, _clusterTime));
    }

    /// <param name="followsEndedLeases">Whether ended leases precede the section. Earlier releases keep them unless the table follows.</param>
    public IEnumerable<ReadOnlyMemory<byte>> Encode(bool followsEndedLeases)
    {
        if (Clock is not { } clock)
            return IsEmpty && !followsEndedLeases ? [] : EncodeTable();
        BackupEntryWriter clockWriter = new();
        clockWriter.WriteClusterClock(clock);
        return (_changedLeaseIds?.Chunk(LeasesPerPiece).Select(EncodeChanges) ?? EncodeTable()).Append(clockWriter.WrittenMemory);
    }

    private ReadOnlyMemory<byte> EncodeChanges(long[] leaseIds) =>
        _job.ReadFromOpenView(() => LeaseAndRecordBackupCodec.EncodeChangedLeases(_view, leaseIds));

    private IEnumerable<ReadOnlyMemory<byte>> EncodeTable() =>
        Clock is null ? LeaseAndRecordBackupCodec.EncodeLeases(_listBlobs, _clusterTime) : LeaseAndRecordBackupCodec.EncodeStoredLeases(_listBlobs);
}
