using RaftKv.Diagnostics;

namespace RaftKv.Objects;

/// <summary>Applies an object's entries from this member's store to its state.</summary>
/// <remarks><see cref="Advance"/> and <see cref="Maintain"/> are for one thread at a time, which may be held up.</remarks>
internal sealed class ObjectReplica<TState>
    where TState : class, new()
{
    private readonly ObjectHost _host;
    private readonly ObjectKeys _keys;
    private readonly ObjectCodec<TState> _codec;
    private readonly ObjectReader _reader;
    private readonly ObjectState<TState> _state;
    private readonly ObjectWarnings _warnings;
    private readonly CommandOutcomes _outcomes;

    // Held while the state is changed or read.
    private readonly Lock _lock = new();

    // What has to wait until the lock is free: responses, and writes to the store.
    private readonly List<ObjectCall<TState>> _answered = [];
    private readonly List<Action> _deferred = [];

    // The store's count of restarts when the state was loaded from it; -1 while there is no state to be shown.
    private long _loadedAt = -1;
    private long _count;
    private int _version;
    private ObjectSchema? _storedSchema;

    // The command that is being applied, so that operators can find one that never returns.
    private (ObjectEntry? Entry, int Index) _running;

    public ObjectReplica(ObjectHub hub, ObjectKeys keys, ObjectCodec<TState> codec, Action wake)
    {
        (_host, _keys, _codec) = (hub.Host, keys, codec);
        (int latest, int target) = Versions();
        _reader = new ObjectReader(_host.Reader, keys);
        _warnings = new ObjectWarnings(_host.Logger, keys.Name);
        _state = new ObjectState<TState>(codec, () => _warnings.Diverge("the same commands gave another state when they were applied again"));
        Roster = new ReplicaRoster(hub, keys, codec.Build, codec.Schema, codec.SchemaBytes) { LatestVersion = latest };
        Sender = new CommandSender<TState>(_host, keys, Roster);
        Snapshots = new ObjectSnapshots<TState>(_host, keys, codec, _state, Roster, Sender, _warnings);
        Upgrades = new ObjectUpgrades<TState>(_host, keys.Name, Roster, Sender, target, wake);
        _outcomes = new CommandOutcomes(_host, keys, Roster);
        if (codec.Risks is { } risks)
            _warnings.Set(WarningKind.Serialization, $"The object '{keys.Name}' gets no snapshot that would change its state: {risks}");
    }

    public ReplicaRoster Roster { get; }

    public CommandSender<TState> Sender { get; }

    public ObjectSnapshots<TState> Snapshots { get; }

    public ObjectUpgrades<TState> Upgrades { get; }

    /// <summary>The revision of the store that the state shows.</summary>
    public long Applied { get; private set; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Warning"/>
    public string? Warning => _warnings.First;

    /// <summary>The store's count of restarts when the state was loaded.</summary>
    public long LoadedAt => Volatile.Read(ref _loadedAt);

    /// <summary>Whether the state is that of the store which the member has now.</summary>
    public bool IsLoaded => LoadedAt == _host.Signal.Restarts;

    /// <summary>How long <see cref="Maintain"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan IdleFor => Upgrades.HasWork || _outcomes.HasWork ? TimeSpan.Zero : Snapshots.IdleFor;

    /// <summary>Applies some of what is new in the store, and responds to the calls that waited for it.</summary>
    /// <returns>Whether the state may have changed. The replica is not loaded afterwards while it waits for the outcome of a command.</returns>
    /// <exception cref="RaftKvException">The store cannot be read now. After any other exception the replica has no state.</exception>
    public bool Advance()
    {
        if (_outcomes.IsWaiting())
            return false;
        long restarts = _host.Signal.Restarts;
        if (!IsLoaded)
            Unload();
        ObjectChanges changes = IsLoaded ? _reader.ReadAfter(Applied, _count) : _reader.ReadAll();
        if (changes.HasDeclarations)
            Roster.Refresh();
        if (Roster.Current.Stored is var stored && stored != _storedSchema)
        {
            _codec.Use(stored);
            _storedSchema = stored;
        }
        bool isOverruled = !changes.IsWhole && _outcomes.Learn(changes.Failures, Snapshots.Header?.Revision ?? 0, Applied);
        bool hasChanged = !isOverruled && Apply(changes, restarts);
        if (isOverruled || (IsLoaded && changes is { IsWhole: false, Header: { } header } && Snapshots.NoteStored(header)))
        {
            Unload();
            return Advance();
        }
        if (IsLoaded && changes.Header is { } covering)
            _outcomes.Forget(covering.Revision);
        return hasChanged;
    }

    /// <summary>Moves on to a revision up to which the object's keys have not changed.</summary>
    public void SkipTo(long revision) => Applied = Math.Max(Applied, revision);

    /// <summary>Starts the background work that is due.</summary>
    public void Maintain()
    {
        Upgrades.Maintain(_version, Rehearse);
        if (!Upgrades.HasJoined)
            return;
        Snapshots.Maintain();
        _outcomes.Maintain();
    }

    /// <summary>Runs a query, if there is a state. From any thread.</summary>
    /// <param name="query">The query.</param>
    /// <param name="patience">How long to wait while the state is being changed or read.</param>
    public bool TryQuery(ObjectCall<TState> query, TimeSpan patience)
    {
        if (!_lock.TryEnter(patience))
            return false;
        try
        {
            if (!IsLoaded)
                return false;
            query.Run(_state.Value);
        }
        catch (Exception thrown)
        {
            query.Failure = thrown;
        }
        finally
        {
            _lock.Exit();
        }
        query.Complete();
        return true;
    }

    /// <summary>Shows nothing until the state was loaded again.</summary>
    public void Unload()
    {
        lock (_lock)
        {
            Volatile.Write(ref _loadedAt, -1);
            _state.Release();
        }
    }

    /// <summary>The facts for operators. From any thread, so they may be a moment old.</summary>
    public ObjectFacts Describe()
    {
        (SnapshotHeader? header, (ObjectEntry? entry, int index)) = (Snapshots.Header, _running);
        return new ObjectFacts
        {
            Name = _keys.Name,
            Version = _version,
            LatestVersion = Roster.LatestVersion,
            SnapshotBytes = header?.Length ?? 0,
            SnapshotRevision = header?.Revision ?? 0,
            SnapshotAgeSeconds = Snapshots.StoredAt is { } at ? Math.Round(_host.Node.Time.GetElapsedTime(at).TotalSeconds) : null,
            Entries = Math.Max(0, _count - (header?.Count ?? 0)),
            Applying = entry is null ? null : new CommandPosition(entry.Source!.ModRevision, index).ToString(),
            Warning = Warning,
        };
    }

    private static (int Latest, int Target) Versions()
    {
        if (!typeof(TState).IsAssignableTo(typeof(IVersionedState)) || new TState() is not IVersionedState first)
            return (0, 0);
        string type = typeof(TState).Name;
        if (first.Version != 0)
            throw new ArgumentException($"{type}.Version starts at {first.Version}. Remove its initializer, or stored states would skip migrations.");
        return first.TargetVersion >= 0 && first.TargetVersion <= first.LatestVersion
            ? (first.LatestVersion, first.TargetVersion)
            : throw new ArgumentException($"{type}.TargetVersion is {first.TargetVersion}. Use 0 to LatestVersion ({first.LatestVersion}).");
    }

    private bool Rehearse(int version)
    {
        lock (_lock)
        {
            Exception? thrown = _state.Migrate(version, isRehearsal: true);
            _ = _state.Value;
            if (thrown is not null)
                WarnOfMigration(version, thrown);
            return thrown is null;
        }
    }

    private void WarnOfMigration(int version, Exception thrown) => _warnings.Set(
        WarningKind.Migration,
        $"The migration of the object '{_keys.Name}' to version {version} threw {thrown.GetType().Name}, so the state keeps its version. Fix "
        + $"{typeof(TState).Name}.MigrateTo and deploy again.",
        thrown);

    private bool Apply(ObjectChanges changes, long restarts)
    {
        bool hasChanged = changes.IsWhole;
        try
        {
            lock (_lock)
            {
                Volatile.Write(ref _loadedAt, -1);
                if (changes.IsWhole)
                    Load(changes);
                for (int i = 0; i < changes.Entries.Count && !_outcomes.IsAwaiting; i++)
                    hasChanged |= Apply(changes.Entries[i]);
                if (_outcomes.IsAwaiting)
                    return false;
                (Applied, _version) = (changes.Revision, _state.Version);
                Volatile.Write(ref _loadedAt, restarts);
            }
        }
        finally
        {
            _running = default;
            _answered.ForEach(static call => call.Complete());
            _deferred.ForEach(static next => next());
            _answered.Clear();
            _deferred.Clear();
        }
        return hasChanged;
    }

    private void Load(ObjectChanges changes)
    {
        RequireVersion(changes.Header?.Version ?? 0);
        _state.Load(changes.State);
        _count = changes.Header?.Count ?? 0;
        _outcomes.Forget(long.MaxValue);
        _outcomes.Learn(changes.Failures, changes.Header?.Revision ?? 0, applied: 0);
        Snapshots.NoteLoaded(changes.Header);
    }

    private void RequireVersion(int version)
    {
        if (version > Roster.LatestVersion)
        {
            throw new NotSupportedException($"Its state was migrated to version {version}, and this build knows only version "
                + $"{Roster.LatestVersion}. Deploy a build that has the migration.");
        }
    }

    private bool Apply(ObjectEntry entry)
    {
        KeyValue pair = entry.Source!;
        _count++;
        List<ObjectCall<TState>>? calls = Sender.Take(_keys.IdOf(pair.Key.Span));
        List<int>? failed = null;
        try
        {
            if (entry.IsCheckpoint && Snapshots.Apply(entry, _count, calls?[0], _outcomes) is { } next)
                _deferred.Add(next);
            for (int i = 0; !entry.IsCheckpoint && i < Math.Max(1, entry.Commands.Count) && !_outcomes.IsAwaiting; i++)
            {
                if (!Apply(entry, i, calls?[i]) && calls is not null)
                    (failed ??= []).Add(i);
            }
        }
        catch (Exception fatal) when (calls is not null)
        {
            string message = $"The command is stored, but this replica of '{_keys.Name}' has stopped before it knew the result: {fatal.Message}";
            foreach (ObjectCall<TState> call in calls)
                call.Failure = new RaftKvException(message, WriteOutcome.Unknown, null, fatal) { Error = RaftKvError.Faulted };
            _answered.AddRange(calls);
            throw;
        }
        if (entry.IsCheckpoint)
            return false;
        if (failed is null)
            _answered.AddRange(calls ?? []);
        else
            _deferred.Add(() => _ = AnswerAsync(pair.ModRevision, calls!, failed));
        Snapshots.NoteCommands(pair, isOwn: calls is not null);
        return true;
    }

    // False if it threw.
    private bool Apply(ObjectEntry entry, int index, ObjectCall<TState>? call)
    {
        CommandPosition position = new(entry.Source!.ModRevision, index);
        if (_outcomes.Skips(position))
        {
            call?.Failure = new RaftKvException($"The command at {position} failed on another replica, or was skipped.", WriteOutcome.NotApplied);
            return true;
        }
        _running = (entry, index);
        RequireVersion(entry.Version);
        bool migrates = entry.Version > 0 && entry.Version > _state.Version;
        Exception? thrown = entry.Version == 0 ? _state.Apply(entry.Commands[index], call)
            : migrates ? _state.Migrate(entry.Version, isRehearsal: false)
            : null;
        if (thrown is null)
        {
            if (migrates)
                ObjectLog.Migrated(_host.Logger, _keys.Name, entry.Version);
            return true;
        }
        call?.Failure = thrown;
        Snapshots.NoteRollback(_state.RebuildBytes);
        if (migrates)
        {
            Upgrades.NoteFailedMigration();
            WarnOfMigration(entry.Version, thrown);
        }
        if (!_outcomes.TryLeaveOut(entry.Source, index, thrown))
            _outcomes.Await(entry.Source, index, Disagreement(migrates ? "migration" : Name(entry, index), position, thrown));
        return false;
    }

    private string Name(ObjectEntry entry, int index) => _codec.NameOf(entry.Commands[index].Span);

    private InvalidOperationException Disagreement(string name, CommandPosition position, Exception thrown) => new(
        $"The {name} at {position} throws {thrown.GetType().Name} here, but its sender recorded no failure, so its caller may have seen it succeed. "
        + (thrown is OutOfMemoryException ? "Give this replica more memory" : "Deploy a build in which it succeeds")
        + $", or take a snapshot on a replica that runs. To discard the command, run `raftkv objects skip {_keys.Name} {position}`.",
        thrown);

    private async Task AnswerAsync(long revision, List<ObjectCall<TState>> calls, List<int> failed)
    {
        HashSet<int> waiting = [.. failed];
        foreach (ObjectCall<TState> call in calls.Where((_, index) => !waiting.Contains(index)))
            call.Complete();
        Exception? unrecorded = await _outcomes.TryRecordAsync(revision, failed).InPlace();
        foreach (ObjectCall<TState> call in failed.Select(index => calls[index]))
        {
            call.End(unrecorded is null ? call.Failure : new RaftKvException(
                $"The command threw {call.Failure!.GetType().Name}, but the failure could not be made final, so another build may still apply the "
                + $"command. {unrecorded.Message}",
                WriteOutcome.Unknown, null, call.Failure) { Error = (unrecorded as RaftKvException)?.Error ?? RaftKvError.Busy });
        }
    }
}
