using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>What a file of changes holds, read from one view of the store a piece at a time.</summary>
internal sealed class ChangeSource
{
    private const int PieceBytes = 64 * 1024;

    private readonly BackupJob _job;
    private readonly MvccReadTransaction _view;
    private MvccStore? _store;

    public ChangeSource(BackupJob job)
    {
        (_job, _view) = (job, job.Hold(store => (_store = store).BeginRead()));
        Digests = (StoreTables.Digest(StoreTables.Leases(List)), StoreTables.Digest(StoreTables.Records(List)));
    }

    public long Revision => _view.Revision;

    /// <summary>The last log entry in the view.</summary>
    public long Index => _view.Applied.Index;

    public long CompactedRevision => _view.CompactedRevision;

    /// <inheritdoc cref="BackupState.Digests"/>
    public (long Leases, long Records) Digests { get; }

    /// <param name="from">The revision after which the changes begin.</param>
    /// <param name="saved">The digests of the tables that need not be written; null to write both.</param>
    /// <param name="journal">Says at which revisions the tables changed.</param>
    /// <param name="afterIndex">The last log entry in the backup that the file follows.</param>
    public IEnumerable<ReadOnlyMemory<byte>> Read(long from, (long Leases, long Records)? saved, TableJournal journal, long afterIndex)
    {
        BackupEntryWriter end = new();
        end.End(Revision);
        bool writesRecords = saved?.Records != Digests.Records;
        TransientValues[] rules = _job.Read(() => TransientRecords.Read(_view));
        TableChange[]? changes = journal.Read(_store!, afterIndex, Revision)?.Where(change => change.Kind != TableChangeKind.EmptyPut
            || Array.Exists(rules, rule => change.Name.AsSpan().StartsWith(rule.KeyPrefix.Span))).ToArray();
        bool writesJournal = changes is not null && from < Revision && (changes.Length > 0 || writesRecords);
        return Versions(from)
            .Concat(writesJournal ? JournalEntries.Write(changes!) : [])
            .Concat(saved?.Leases == Digests.Leases ? [] : StoreTables.Leases(List))
            .Concat(writesRecords || writesJournal ? StoreTables.Records(List) : [])
            .Append(end.Written);
    }

    /// <summary>The versions after a revision.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Versions(long from)
    {
        BackupEntryWriter entries = new();
        (long Revision, int Order) next = (from + 1, 0);
        while (_job.Read(ReadPiece))
            yield return entries.Written;

        bool ReadPiece()
        {
            entries.Clear();
            _view.ReadVersionsFrom(next.Revision, next.Order, PieceBytes, (in version) =>
            {
                entries.Version(version);
                next = (version.Revision, version.Order + 1);
            });
            return !entries.Written.IsEmpty;
        }
    }

    private IReadOnlyList<NamedBlob> List(ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> after, int count)
    {
        _job.Step();
        return _job.Read(() => _view.ListBlobs(prefix.Span, after.Span, count));
    }
}
