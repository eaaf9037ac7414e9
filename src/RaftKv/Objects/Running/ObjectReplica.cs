using RaftKv.Diagnostics;

namespace RaftKv.Objects;

/// <summary>Applies an object's entries from this member's store to its state.</summary>
/// <remarks><see cref="Advance"/> and <see cref="Maintain"/> are not thread-safe, and may block the calling thread.</remarks>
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
    private readonly ObjectStall _stall;

    // Held while the state is changed or read.
    private readonly Lock _lock = new();

    // Deferred responses and snapshots for this replica's entries. Each waits until the outcomes up to its revision are recorded.
    private readonly Queue<(long Revision, long Id, Action<long> Finish)> _deferred = new();

    // The store's restart count when the state was loaded, or -1 while the state must not be read.
    private long _restartsAtLoad = -1;
    private long _loadCount;
    private long _entryCount;
    private int _version;
    private ObjectSchema? _storedSchema;

    // Set if the store rejected puts when the state was loaded. Outcomes cannot be recorded then, so the state stops before the first unsettled
    // command. That keeps the object readable.
    private bool _isFrozen;

    // The command that is being applied, so that operators can find one that never returns.
    private (ObjectEntry? Entry, int Index) _runningCommand;
    private (string? Position, long Since) _watchedCommand;

    public ObjectReplica(ObjectHub hub, ObjectKeys keys, ObjectCodec<TState> codec, Action wake)
    {
        (_host, _keys, _codec) = (hub.Host, keys, codec);
        (int latest, int target) = Versions();
        _reader = new ObjectReader(_host.Reader, keys);
        _warnings = new ObjectWarnings(_host.Logger, keys.Name);
        _state = new ObjectState<TState>(
            codec, () => _warnings.ReportDivergence("the same commands produced a different state when they were applied again"));
        Roster = new ReplicaRoster(hub, keys, codec.Schema, codec.SchemaBytes) { LatestVersion = latest };
        Sender = new CommandSender<TState>(_host, keys, Roster);
        Snapshots = new ObjectSnapshots<TState>(_host, keys, codec, _state, Roster, Sender, _warnings, wake);
        Upgrades = new ObjectUpgrades<TState>(_host, keys.Name, Roster, Sender, target, wake);
        _outcomes = new CommandOutcomes(_host, keys, Roster, wake);
        _stall = new ObjectStall(_host, keys, Roster);
        if (codec.Risks is { } risks)
        {
            _warnings.Set(WarningKind.Serialization,
                $"No snapshot of the object '{keys.Name}' is stored, because serialization would change its state: {risks}");
        }
    }

    public ReplicaRoster Roster { get; }

    public CommandSender<TState> Sender { get; }

    public ObjectSnapshots<TState> Snapshots { get; }

    public ObjectUpgrades<TState> Upgrades { get; }

    /// <summary>The store revision that the state reflects.</summary>
    public long Applied { get; private set; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Warning"/>
    public string? Warning => _warnings.MostUrgent;

    /// <summary>Whether no warning rules out a snapshot by this replica. Thread-safe.</summary>
    public bool MaySnapshot => !_warnings.BlocksSnapshots && !_warnings.Has(WarningKind.Hung);

    /// <summary>The store's restart count when the state was loaded.</summary>
    public long RestartsAtLoad => Volatile.Read(ref _restartsAtLoad);

    /// <summary>Whether the state is loaded, and the store has not been replaced since.</summary>
    public bool IsLoaded => RestartsAtLoad == _host.Signal.Restarts;

    /// <summary>Whether the replica is blocked at a command that it cannot apply. Thread-safe.</summary>
    public bool IsStalled => _stall.IsActive;

    /// <summary>How long <see cref="Maintain"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan IdleFor => Upgrades.HasWork || _outcomes.HasWork ? TimeSpan.Zero : Snapshots.IdleFor;

    /// <summary>Applies the next batch of changes from the store, and completes the calls that waited for them.</summary>
    /// <returns>Whether the state may have changed. A stalled replica is left unloaded.</returns>
    /// <exception cref="RaftKvException">The store cannot be read now. After any other exception the replica has no state.</exception>
    public bool Advance()
    {
        if (_stall.IsActive)
            Upgrades.Declare();
        if (_stall.IsWaiting())
            return false;
        long restarts = _host.Signal.Restarts;
        if (!IsLoaded)
            Unload();
        ObjectChanges changes = IsLoaded ? _reader.ReadAfter(Applied, _entryCount) : _reader.ReadAll();
        if (changes.HasDeclarations)
            Roster.Refresh();
        if (Roster.Current.StoredSchema is var stored && stored != _storedSchema)
        {
            _codec.UseStoredSchema(stored);
            _storedSchema = stored;
        }
        bool isOutdated = !changes.IsFullLoad && (MustReload(changes) || _outcomes.MergeRecorded(changes, Snapshots.Header?.Revision ?? 0, Applied));
        bool hasChanged = !isOutdated && Apply(changes, restarts);
        if (changes.IsFullLoad)
            SnapshotCoveredCalls.Complete(_host, _keys, Sender, changes);
        if (isOutdated || _stall.IsActive || (IsLoaded && changes is { IsFullLoad: false, Header: { } header } && Snapshots.OnStored(header)))
        {
            Unload();
            return Advance();
        }
        if (IsLoaded && changes.Header is { } snapshot)
        {
            _outcomes.DiscardUpTo(snapshot.Revision);
            FinishDeferred();
        }
        Roster.StalledAt = Snapshots.Replay.AwaitedRevision;
        return hasChanged;
    }

    /// <summary>Retries the command at which the replica is stalled.</summary>
    public void Retry() => _stall.End();

    /// <summary>Advances to a revision up to which the object's keys have not changed.</summary>
    public void SkipTo(long revision) => Applied = Math.Max(Applied, revision);

    /// <summary>Starts the background work that is due.</summary>
    public void Maintain()
    {
        if (!_isFrozen)
            _outcomes.Maintain(Applied, Snapshots.LastCheckpoint);
        Upgrades.Maintain(_version, DryRunMigration, Snapshots.ConfirmReplay(Applied));
        if (Upgrades.HasJoined)
            Snapshots.Maintain();
    }

    /// <summary>Whether a linearizable query must wait, because it saw a command whose outcome is not recorded yet.</summary>
    public bool MustDefer(ObjectCall<TState> query) =>
        query is { Revision: > 0, ObservedState: var (loads, revision) } && loads == _loadCount && !_isFrozen && !_outcomes.RequireRecorded(revision);

    /// <summary>Warns if a command has not returned within the request timeout. Runs on the timer's thread.</summary>
    public void WarnIfCommandHangs()
    {
        string? position = RunningPosition();
        if (position != _watchedCommand.Position)
        {
            _watchedCommand = (position, _host.Node.Time.GetTimestamp());
            _warnings.Set(WarningKind.Hung, null);
        }
        else if (position is not null && _host.Node.Time.GetElapsedTime(_watchedCommand.Since) >= _host.RequestTimeout)
        {
            _warnings.Set(WarningKind.Hung, $"The command at {position} of the object '{_keys.Name}' has not returned, so all calls to the object "
                + $"wait. If it never returns, run `raftkv objects skip {_keys.Name} {position}` and restart the replicas.");
        }
    }

    /// <summary>Runs a query if the state is loaded. Serializable queries may run on any thread.</summary>
    /// <param name="query">The query.</param>
    /// <param name="lockTimeout">How long to wait for the state's lock.</param>
    /// <returns>Whether the query has completed.</returns>
    public bool TryQuery(ObjectCall<TState> query, TimeSpan lockTimeout)
    {
        if (!_lock.TryEnter(lockTimeout))
            return false;
        try
        {
            if (!IsLoaded)
                return false;
            if (query.ObservedState?.Loads != _loadCount)
            {
                (query.ObservedState, query.Failure) = ((_loadCount, _outcomes.LastRevision), null);
                query.Run(_state.Value, command: null);
            }
        }
        catch (Exception thrown)
        {
            query.Failure = thrown;
        }
        finally
        {
            _lock.Exit();
        }
        if (MustDefer(query))
            return false;
        query.Complete();
        return true;
    }

    /// <summary>Releases the state. Queries wait until it is loaded again.</summary>
    public void Unload()
    {
        lock (_lock)
        {
            Volatile.Write(ref _restartsAtLoad, -1);
            _state.Release();
        }
    }

    /// <summary>Returns diagnostic data. It can be called from any thread, so the data may be slightly stale.</summary>
    /// <param name="stored">The header of the stored snapshot, which is reported if the replica could not load it.</param>
    public ObjectFacts Describe(SnapshotHeader? stored)
    {
        SnapshotHeader? header = Snapshots.Header ?? stored;
        return new ObjectFacts
        {
            Name = _keys.Name,
            Version = Math.Max(_version, stored?.Version ?? 0),
            LatestVersion = Roster.LatestVersion,
            SnapshotBytes = header?.Length ?? 0,
            SnapshotRevision = header?.Revision ?? 0,
            SnapshotAgeSeconds = Snapshots.StoredAt is { } storedAt ? Math.Round(_host.Node.Time.GetElapsedTime(storedAt).TotalSeconds) : null,
            Entries = Math.Max(0, _entryCount - (header?.Count ?? 0)),
            Applying = RunningPosition(),
            Warning = Warning,
        };
    }

    private static (int Latest, int Target) Versions()
    {
        if (!typeof(TState).IsAssignableTo(typeof(IVersionedState)) || new TState() is not IVersionedState initial)
            return (0, 0);
        string type = typeof(TState).Name;
        if (initial.Version != 0)
        {
            throw new ArgumentException(
                $"{type}.Version starts at {initial.Version}. Remove its initializer, or stored states would skip migrations.");
        }
        return initial.TargetVersion >= 0 && initial.TargetVersion <= initial.LatestVersion
            ? (initial.LatestVersion, initial.TargetVersion)
            : throw new ArgumentException($"{type}.TargetVersion is {initial.TargetVersion}. Use 0 to LatestVersion ({initial.LatestVersion}).");
    }

    private string? RunningPosition() =>
        _runningCommand is ({ } entry, int index) ? new CommandPosition(entry.Source!.ModRevision, index).ToString() : null;

    private bool DryRunMigration(int version)
    {
        lock (_lock)
        {
            Exception? thrown = _state.Apply((default, version), null, null, isDryRun: true);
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

    private bool MustReload(ObjectChanges changes) => _isFrozen
        ? !_host.Proposer.RefusesPuts || changes is not { Entries: [], Failures: [], RecordedRevision: null, Header: null }
        : _outcomes.HasWork && _host.Proposer.RefusesPuts;

    private bool Apply(ObjectChanges changes, long restarts)
    {
        bool hasChanged = changes.IsFullLoad;
        try
        {
            lock (_lock)
            {
                Volatile.Write(ref _restartsAtLoad, -1);
                int count = changes.IsFullLoad ? Load(changes) : changes.Entries.Count;
                for (int i = 0; i < count && !_stall.IsActive; i++)
                    hasChanged |= Apply(changes.Entries[i], changes.IsFullLoad);
                if (_stall.IsActive)
                    return false;
                _entryCount += changes.Entries.Count - count;
                (Applied, _version) = (changes.Revision, _state.Version);
                Volatile.Write(ref _restartsAtLoad, restarts);
            }
        }
        finally
        {
            _runningCommand = default;
            Sender.MarkApplying(null);
            FinishDeferred();
        }
        return hasChanged;
    }

    private void FinishDeferred()
    {
        while (_deferred.TryPeek(out (long Revision, long Id, Action<long> Finish) next) && _outcomes.RequireRecorded(next.Revision))
        {
            _deferred.Dequeue();
            if (Sender.Take(next.Id) is not null)
                next.Finish(Applied);
        }
    }

    // Returns how many of the entries to apply.
    private int Load(ObjectChanges changes)
    {
        _deferred.Clear();
        RequireVersion(changes.Header?.Version ?? 0);
        _state.Load(changes.State);
        _outcomes.Reset(changes);
        _isFrozen = _host.Proposer.RefusesPuts;
        int count = changes.Entries.Count;
        // While frozen, drop the unsettled entries at the end. Keep entries of earlier releases, which may have been acknowledged without a record.
        while (_isFrozen && count > 0 && changes.Entries[count - 1].Source is { } last && last.ModRevision > _outcomes.RecordedRevision
            && _keys.AwaitsOutcome(last.Key.Span))
        {
            count--;
        }
        _entryCount = changes.Header?.Count ?? 0;
        _loadCount++;
        Snapshots.OnLoaded(changes.Header);
        return count;
    }

    private void RequireVersion(int version)
    {
        if (version > Roster.LatestVersion)
        {
            throw new NotSupportedException($"The object's state was migrated to version {version}, and this build knows only version "
                + $"{Roster.LatestVersion}. Deploy a build that has the migration.");
        }
    }

    private bool Apply(ObjectEntry entry, bool isLoading)
    {
        _entryCount++;
        long id = _keys.IdOf(entry.Source!.Key.Span);
        List<ObjectCall<TState>>? calls = Sender.MarkApplying(id);
        Action<long>? finish = entry.IsCheckpoint ? Snapshots.Apply(entry, _entryCount, calls?[0], isLoading) : ApplyCommands(entry, calls);
        if (finish is not null && !_stall.IsActive)
            _deferred.Enqueue((_outcomes.LastRevision, id, finish));
        return !entry.IsCheckpoint;
    }

    // Returns the action that completes the entry's calls, or null if it has none on this replica.
    private Action<long>? ApplyCommands(ObjectEntry entry, List<ObjectCall<TState>>? calls)
    {
        _outcomes.Begin(entry.Source!);
        for (int i = 0; i < Math.Max(1, entry.Commands.Count) && !_stall.IsActive; i++)
            Apply(entry, i, calls?[i]);
        Snapshots.OnCommands(entry.Source!, isLocal: calls is not null);
        return calls is null ? null : _ => calls.ForEach(static call => call.Complete());
    }

    private void Apply(ObjectEntry entry, int index, ObjectCall<TState>? call)
    {
        CommandPosition position = new(entry.Source!.ModRevision, index);
        // A command that is recorded as failed still runs if its caller is waiting, so that the caller gets the original exception.
        bool hasFailed = _outcomes.HasFailed(position);
        if (hasFailed && call is not { IsCompleted: false })
            return;
        _runningCommand = (entry, index);
        RequireVersion(entry.Version);
        bool migrates = entry.Version > 0 && entry.Version > _state.Version;
        Exception? thrown = migrates ? _state.Apply((default, entry.Version), null, null, isDryRun: hasFailed) : null;
        if (entry.Version == 0 && Read(entry, index, call) is { } command)
            thrown = _state.Apply((entry.Commands[index], 0), command, call, isDryRun: hasFailed);
        call?.Failure = thrown ?? (hasFailed ? SnapshotCoveredCalls.RecordedAsFailedError(position) : null);
        if (thrown is null)
        {
            if (migrates && !hasFailed)
                ObjectLog.Migrated(_host.Logger, _keys.Name, entry.Version);
            return;
        }
        Snapshots.OnRollback(_state.RebuildBytes);
        if (migrates)
        {
            Upgrades.OnMigrationFailed();
            WarnOfMigration(entry.Version, thrown);
        }
        if (!hasFailed && !_outcomes.TryExclude(position))
            Stall(entry, index, thrown);
    }

    // Returns null, and stalls the replica, if the command cannot be deserialized.
    private ICommand<TState>? Read(ObjectEntry entry, int index, ObjectCall<TState>? call)
    {
        try
        {
            ICommand<TState> command = call?.CommandCopy ?? _state.ReadCommand(entry.Commands[index]);
            call?.CommandCopy = null;
            return command;
        }
        catch (InvalidDataException unreadable)
        {
            _stall.Begin(entry.Source!, index, unreadable);
            return null;
        }
    }

    private void Stall(ObjectEntry entry, int index, Exception thrown)
    {
        CommandPosition position = new(entry.Source!.ModRevision, index);
        InvalidOperationException fault = new(
            $"The {(entry.Version > 0 ? "migration" : _codec.NameOf(entry.Commands[index].Span))} at {position} throws {thrown.GetType().Name} on "
            + "this replica, but its caller may have seen it succeed. "
            + (thrown is OutOfMemoryException ? "Give this replica more memory" : "Start a replica of a build in which the command succeeds")
            + $". If there is no such build, or to discard the command, run `raftkv objects skip {_keys.Name} {position}`.",
            thrown);
        Roster.RecordsFirst |= position.Revision <= _outcomes.RecordedRevision;
        _stall.Begin(entry.Source, index, fault);
    }
}
