using RaftKv.Backups;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Testing.Backups;

/// <summary>Every state that a cluster has had. They are computed by applying its committed commands one at a time to a fault-free store.</summary>
/// <param name="initialStoreFile">The store's initial file, or null for an empty store.</param>
/// <param name="sessionsMax">The cluster's session limit, which determines whether some commands are applied.</param>
internal sealed class ExpectedStateLedger(byte[]? initialStoreFile, int sessionsMax = SessionTable.SessionsMax) : ICommandResults
{
    public static readonly MvccOptions StoreOptions = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, ReserveBytes = 0 };

    private readonly List<Command> _commands = [];
    private readonly List<ComparableStoreContents> _states = [];
    private readonly HashSet<BackupFileName> _savedBackups = [];
    private DateTimeOffset? _lastBackupSuccessTime;
    private long _previousCompactedRevision;
    private (long Revision, long CompactedBefore) _lastErasure;
    private long? _revisionErasedBeforeBackup;
    private int _replayedCommandCount = -1;

    /// <summary>The states, oldest first.</summary>
    public IReadOnlyList<ComparableStoreContents> States => ReplayPendingCommands()._states;

    /// <summary>The files that the cluster has reported as saved.</summary>
    public IReadOnlySet<BackupFileName> SavedBackups => ReplayPendingCommands()._savedBackups;

    /// <summary>The first revision that an erasure compacted although the backups could still have saved it, or null.</summary>
    public long? RevisionErasedBeforeBackup => ReplayPendingCommands()._revisionErasedBeforeBackup;

    public void AddCommittedCommand(Command command)
    {
        if (_commands.Count == 0 || _commands[^1].Position.Index < command.Position.Index)
            _commands.Add(command);
    }

    /// <summary>Whether a lease ended between two log entries, under a machine format that does not remember ended leases.</summary>
    public bool HasForgottenLease(long leaseId, long afterIndex, long lastIndex) =>
        States.FirstOrDefault(state => state.Index > afterIndex && !state.LeaseTtlMillis.ContainsKey(leaseId)) is { } end && end.Index <= lastIndex
        && !Commands.MachineFormat.RemembersEndedLeases(_commands.Last(command => command.Position.Index.Value <= end.Index).Format);

    /// <summary>Returns the ledger for a copy of the cluster's directory that is taken now.</summary>
    public ExpectedStateLedger Copy()
    {
        ExpectedStateLedger copy = new(initialStoreFile, sessionsMax);
        copy._commands.AddRange(_commands);
        return copy;
    }

    bool ICommandResults.IsAwaited(int position) => false;

    void ICommandResults.Set(int position, ReadOnlyMemory<byte> result)
    {
    }

    private ExpectedStateLedger ReplayPendingCommands()
    {
        if (_replayedCommandCount == _commands.Count)
            return this;
        using MemoryDirectory directory = new();
        if (initialStoreFile is not null)
        {
            using IStorageFile file = directory.Create(MvccStore.FileName);
            file.Write(0, initialStoreFile);
        }
        using KeyValueStateMachine machine = new(directory, StoreOptions, wakesWatchesInline: true) { SessionsMax = sessionsMax };
        for (int nextCommandIndex = 0; nextCommandIndex <= _commands.Count; nextCommandIndex++)
        {
            if (nextCommandIndex > 0)
                machine.Apply([_commands[nextCommandIndex - 1]], this);
            if (nextCommandIndex > _replayedCommandCount)
                CaptureState(machine);
        }
        _replayedCommandCount = _commands.Count;
        return this;
    }

    private void CaptureState(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        long index = machine.Applied.Index.Value;
        // Leases that expire together get one revision each.
        for (long revision = _states is [.., var lastState] ? lastState.Revision + 1 : view.Revision; revision < view.Revision; revision++)
        {
            // Jump over the billion revisions that a restore skips.
            revision = Math.Max(revision, view.CompactedRevision);
            if (revision < view.Revision)
                _states.Add(ComparableStoreContents.Read(view, index, revision));
        }
        _states.Add(ComparableStoreContents.Read(view, index));
        BackupState backupState = BackupState.Read(view);
        if (backupState is { LastChangeFile: { } lastChangeFile, LastFullBackup: { } lastFullBackup }
            && backupState.LastSuccessTime != _lastBackupSuccessTime)
            _savedBackups.UnionWith([lastChangeFile, lastFullBackup]);
        _lastBackupSuccessTime = backupState.LastSuccessTime;
        if (machine.Metadata.ErasureRecord.Revision > _lastErasure.Revision)
            _lastErasure = (machine.Metadata.ErasureRecord.Revision, _previousCompactedRevision);
        // A chain of files offers no restore points until its full backup is saved, and none after a gap.
        long? newestSavedRevision = backupState.LastChangeFile is { } file && _savedBackups.Contains(file) ? file.Revision : null;
        // This also applies to a file that is recorded only after the erasure.
        if (newestSavedRevision >= _lastErasure.CompactedBefore && newestSavedRevision < _lastErasure.Revision)
            _revisionErasedBeforeBackup ??= newestSavedRevision + 1;
        _previousCompactedRevision = view.CompactedRevision;
    }
}
