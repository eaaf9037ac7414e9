using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>Produces the content of a change file in chunks, from one read view of the store.</summary>
internal sealed class ChangeFileEncoder
{
    private const int PieceBytes = 64 * 1024;

    private readonly BackupJob _job;
    private readonly MvccReadTransaction _view;
    private readonly MetadataChangeJournal _journal;
    private readonly LeaseSectionEncoder _leases;
    private readonly long _recordsDigest;
    private readonly bool _haveRecordsChanged;
    private MvccStore? _store;

    /// <param name="job">The job that holds the view.</param>
    /// <param name="previous">The state as of the preceding file, so that what is unchanged is skipped. Null writes both tables.</param>
    /// <param name="journal">Provides the changes of the tables.</param>
    /// <param name="format">The active machine format.</param>
    public ChangeFileEncoder(BackupJob job, BackupState? previous, MetadataChangeJournal journal, int format)
    {
        (_job, _journal, _view) = (job, journal, job.OpenView(store => (_store = store).BeginRead()));
        long[]? changedLeaseIds = previous is null
            ? null
            : journal.ChangedLeases.TryListChangedLeases(_store!, previous.LastBackedUpLogIndex, AppliedIndex);
        _leases = new LeaseSectionEncoder(job, _view, ListBlobs, previous, changedLeaseIds, format);
        _recordsDigest = LeaseAndRecordBackupCodec.ComputeDigest(LeaseAndRecordBackupCodec.EncodeRecords(ListBlobs));
        _haveRecordsChanged = previous?.LeaseAndRecordDigests.Records != _recordsDigest;
    }

    public long Revision => _view.Revision;

    /// <summary>The index of the last log entry that the view includes.</summary>
    public long AppliedIndex => _view.Applied.Index;

    public long CompactedRevision => _view.CompactedRevision;

    /// <inheritdoc cref="BackupState.LeaseAndRecordDigests"/>
    public (long Leases, long Records) LeaseAndRecordDigests => (_leases.Digest, _recordsDigest);

    /// <inheritdoc cref="BackupState.LeaseClock"/>
    public ClusterTime? LeaseClock => _leases.Clock;

    /// <summary>Whether the leases or the records are a reason for a file.</summary>
    public bool HaveTablesChanged() => _haveRecordsChanged || _leases.NeedsFile();

    /// <param name="fromRevision">The revision after which the changes begin.</param>
    /// <param name="afterLogIndex">The index of the last log entry in the preceding backup file.</param>
    public IEnumerable<ReadOnlyMemory<byte>> Encode(long fromRevision, long afterLogIndex)
    {
        BackupEntryWriter endEntryWriter = new();
        endEntryWriter.WriteEnd(Revision);
        TransientValues[] rules = _job.ReadFromOpenView(() => TransientValueRuleRecords.ReadAll(_view));
        MetadataChange[]? metadataChanges = _journal.TryGetChanges(_store!, afterLogIndex, Revision)?.Where(
            change => change.Kind != MetadataChangeKind.EmptyValueWritten
            || Array.Exists(rules, rule => change.RecordNameOrKey.AsSpan().StartsWith(rule.KeyPrefix.Span))).ToArray();
        bool writesJournal = metadataChanges is not null && fromRevision < Revision
            && (metadataChanges.Length > 0 || _haveRecordsChanged || !_leases.IsEmpty);
        // Before machine format 9, a reader may take the journal for records, unless the table follows.
        bool writesRecords = _haveRecordsChanged || (writesJournal && LeaseClock is null);
        ReadOnlyMemory<byte> encodedEndedLeases = metadataChanges is null && fromRevision < Revision
            ? LeaseAndRecordBackupCodec.EncodeLeasesEndedAfter(ListBlobs, afterLogIndex)
            : default;
        return EncodeKeyVersionsAfter(_job, _view, fromRevision)
            .Concat(writesJournal ? MetadataChangeCodec.Encode(metadataChanges!) : [])
            .Concat(encodedEndedLeases.IsEmpty ? [] : [encodedEndedLeases])
            .Concat(_leases.Encode(followsEndedLeases: !encodedEndedLeases.IsEmpty))
            .Concat(writesRecords ? LeaseAndRecordBackupCodec.EncodeRecords(ListBlobs) : [])
            .Append(endEntryWriter.WrittenMemory);
    }

    /// <summary>Encodes the key versions after a revision.</summary>
    public static IEnumerable<ReadOnlyMemory<byte>> EncodeKeyVersionsAfter(BackupJob job, MvccReadTransaction view, long fromRevision)
    {
        BackupEntryWriter entryWriter = new();
        (long Revision, int SubRevision) nextPosition = (fromRevision + 1, 0);
        while (job.ReadFromOpenView(TryEncodeNextPiece))
            yield return entryWriter.WrittenMemory;

        bool TryEncodeNextPiece()
        {
            entryWriter.Clear();
            view.ReadVersionsFrom(nextPosition.Revision, nextPosition.SubRevision, PieceBytes, (in version) =>
            {
                entryWriter.WriteKeyVersion(version);
                nextPosition = (version.Revision, version.Order + 1);
            });
            return !entryWriter.WrittenMemory.IsEmpty;
        }
    }

    private IReadOnlyList<NamedBlob> ListBlobs(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> afterName, int count)
    {
        _job.RecordProgressAndThrottle();
        return _job.ReadFromOpenView(() => _view.ListBlobs(prefix.Span, afterName.Span, count));
    }
}
