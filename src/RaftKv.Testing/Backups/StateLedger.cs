using RaftKv.Backups;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Testing.Backups;

/// <summary>Every state that a cluster has had. They are computed by applying its committed commands one at a time to a fault-free store.</summary>
/// <param name="initialFile">The store's initial file, or null for an empty store.</param>
/// <param name="sessionsMax">The cluster's session limit, which determines whether some commands are applied.</param>
internal sealed class StateLedger(byte[]? initialFile, int sessionsMax = SessionTable.SessionsMax) : ICommandResults
{
    public static readonly MvccOptions StoreOptions = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20, ReserveBytes = 0 };

    private readonly List<Command> _commands = [];
    private readonly List<StoreState> _states = [];
    private readonly HashSet<BackupName> _recorded = [];
    private DateTimeOffset? _lastGood;
    private (long Erased, long Compacted) _previous;
    private long? _erasedUnsaved;
    private int _replayed = -1;

    /// <summary>The states, oldest first.</summary>
    public IReadOnlyList<StoreState> States => Replay()._states;

    /// <summary>The files that the cluster has reported as saved.</summary>
    public IReadOnlySet<BackupName> Recorded => Replay()._recorded;

    /// <summary>The first revision that an erasure compacted although the backups could still have saved it, or null.</summary>
    public long? ErasedUnsaved => Replay()._erasedUnsaved;

    public void Add(Command command)
    {
        if (_commands.Count == 0 || _commands[^1].Position.Index < command.Position.Index)
            _commands.Add(command);
    }

    /// <summary>Returns the ledger for a copy of the cluster's directory that is taken now.</summary>
    public StateLedger Copy()
    {
        StateLedger copy = new(initialFile, sessionsMax);
        copy._commands.AddRange(_commands);
        return copy;
    }

    bool ICommandResults.IsAwaited(int position) => false;

    void ICommandResults.Set(int position, ReadOnlyMemory<byte> result)
    {
    }

    private StateLedger Replay()
    {
        if (_replayed == _commands.Count)
            return this;
        using MemoryDirectory directory = new();
        if (initialFile is not null)
        {
            using IStorageFile file = directory.Create(MvccStore.FileName);
            file.Write(0, initialFile);
        }
        using KeyValueStateMachine machine = new(directory, StoreOptions, wakesWatchesInline: true) { SessionsMax = sessionsMax };
        for (int next = 0; next <= _commands.Count; next++)
        {
            if (next > 0)
                machine.Apply([_commands[next - 1]], this);
            if (next > _replayed)
                RecordState(machine);
        }
        _replayed = _commands.Count;
        return this;
    }

    private void RecordState(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        long index = machine.Applied.Index.Value;
        // Leases that expire together get one revision each.
        for (long revision = _states is [.., var last] ? last.Revision + 1 : view.Revision; revision < view.Revision; revision++)
        {
            // Jump over the billion revisions that a restore skips.
            revision = Math.Max(revision, view.CompactedRevision);
            if (revision < view.Revision)
                _states.Add(StoreState.Read(view, index, revision));
        }
        _states.Add(StoreState.Read(view, index));
        BackupState backups = BackupState.Read(view);
        if (backups is { Last: { } saved, Full: { } full } && backups.LastGood != _lastGood)
            _recorded.UnionWith([saved, full]);
        _lastGood = backups.LastGood;
        long erased = machine.Erasure.Revision;
        // A chain of files offers no restore points until its full backup is saved, and none after a gap.
        long? newest = backups.Last is { } file && _recorded.Contains(file) ? file.Revision : null;
        if (erased > _previous.Erased && newest >= _previous.Compacted && newest < erased)
            _erasedUnsaved ??= newest + 1;
        _previous = (erased, view.CompactedRevision);
    }
}
