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
    private readonly ClusterTime? _clusterTime;
    private MvccStore? _store;

    public ChangeFileEncoder(BackupJob job)
    {
        (_job, _view) = (job, job.OpenView(store => (_store = store).BeginRead()));
        _clusterTime = job.ReadFromOpenView(() => ClusterClockRecord.Read(_view)) is var clockRecord && clockRecord != ClusterClockRecord.None
            ? clockRecord.Reading.Time
            : null;
        LeaseAndRecordDigests = (LeaseAndRecordBackupCodec.ComputeDigest(LeaseAndRecordBackupCodec.EncodeLeases(ListBlobs, _clusterTime)),
            LeaseAndRecordBackupCodec.ComputeDigest(
            LeaseAndRecordBackupCodec.EncodeRecords(ListBlobs)));
    }

    public long Revision => _view.Revision;

    /// <summary>The index of the last log entry that the view includes.</summary>
    public long AppliedIndex => _view.Applied.Index;

    public long CompactedRevision => _view.CompactedRevision;

    /// <inheritdoc cref="BackupState.LeaseAndRecordDigests"/>
    public (long Leases, long Records) LeaseAndRecordDigests { get; }

    /// <param name="fromRevision">The revision after which the changes begin.</param>
    /// <param name="savedDigests">The digests of the tables as last saved, so that unchanged tables are skipped. Null writes both tables.</param>
    /// <param name="journal">Provides the revisions at which the tables changed.</param>
    /// <param name="afterLogIndex">The index of the last log entry in the preceding backup file.</param>
    public IEnumerable<ReadOnlyMemory<byte>> Encode(
        long fromRevision, (long Leases, long Records)? savedDigests, MetadataChangeJournal journal, long afterLogIndex)
    {
        BackupEntryWriter endEntryWriter = new();
        endEntryWriter.WriteEnd(Revision);
        bool areLeasesUnchanged = savedDigests?.Leases == LeaseAndRecordDigests.Leases;
        bool writesRecords = savedDigests?.Records != LeaseAndRecordDigests.Records;
        TransientValues[] rules = _job.ReadFromOpenView(() => TransientValueRuleRecords.ReadAll(_view));
        MetadataChange[]? metadataChanges = journal.TryGetChanges(_store!, afterLogIndex, Revision)?.Where(
            change => change.Kind != MetadataChangeKind.EmptyValueWritten
            || Array.Exists(rules, rule => change.RecordNameOrKey.AsSpan().StartsWith(rule.KeyPrefix.Span))).ToArray();
        bool writesJournal = metadataChanges is not null && fromRevision < Revision
            && (metadataChanges.Length > 0 || writesRecords || !areLeasesUnchanged);
        ReadOnlyMemory<byte> encodedEndedLeases = metadataChanges is null && fromRevision < Revision
            ? LeaseAndRecordBackupCodec.EncodeLeasesEndedAfter(ListBlobs, afterLogIndex)
            : default;
        return EncodeKeyVersionsAfter(fromRevision)
            .Concat(writesJournal ? MetadataChangeCodec.Encode(metadataChanges!) : [])
            .Concat(encodedEndedLeases.IsEmpty ? [] : [encodedEndedLeases])
            .Concat(areLeasesUnchanged && encodedEndedLeases.IsEmpty ? [] : LeaseAndRecordBackupCodec.EncodeLeases(ListBlobs, _clusterTime))
            .Concat(writesRecords || writesJournal ? LeaseAndRecordBackupCodec.EncodeRecords(ListBlobs) : [])
            .Append(endEntryWriter.WrittenMemory);
    }

    /// <summary>Encodes the key versions after a revision.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> EncodeKeyVersionsAfter(long fromRevision)
    {
        BackupEntryWriter entryWriter = new();
        (long Revision, int SubRevision) nextPosition = (fromRevision + 1, 0);
        while (_job.ReadFromOpenView(TryEncodeNextPiece))
            yield return entryWriter.WrittenMemory;

        bool TryEncodeNextPiece()
        {
            entryWriter.Clear();
            _view.ReadVersionsFrom(nextPosition.Revision, nextPosition.SubRevision, PieceBytes, (in version) =>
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
