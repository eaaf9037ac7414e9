using RaftKv.Diagnostics;
using RaftKv.Node.Limits;

namespace RaftKv.Objects;

/// <summary>Applies an object's entries from this member's store to its state.</summary>
/// <remarks><see cref="ApplyStoreChanges"/> and <see cref="StartDueWork"/> are not thread-safe, and may block the calling thread.</remarks>
internal sealed class ObjectReplica<TState>
    where TState : class, new()
{
    private readonly ObjectHostServices _host;
    private readonly AppliedBytesCounter _appliedCommands = new();
    private readonly ObjectKeyLayout _keyLayout;
    private readonly ObjectCodec<TState> _codec;
    private readonly StoredObjectReader _reader;
    private readonly RebuildableObjectState<TState> _state;
    private readonly ObjectWarningTracker _warnings;
    private readonly CommandOutcomeTracker _outcomeTracker;
    private readonly ReplicaStallTracker _stallTracker;

    // Held while the state is changed or read.
    private readonly Lock _lock = new();

    // Deferred responses and snapshots for this replica's entries. Each waits until the outcomes up to its revision are recorded.
    private readonly Queue<(long Revision, long Id, Action<long> Finish)> _deferredCompletions = new();

    // The store's restart count when the state was loaded, or -1 while the state must not be read.
    private long _storeGenerationAtLoad = -1;
    private long _loadCount;
    private long _entryCount;
    private int _stateVersion;
    private ObjectSchema? _storedSchema;

    // Set if the store rejected puts when the state was loaded. Outcomes cannot be recorded then, so the state stops before the first unsettled
    // command. That keeps the object readable.
    private bool _isLoadedReadOnly;

    // The command that is being applied, so that operators can find one that never returns.
    private (ObjectLogEntry? Entry, int Index) _runningCommand;
    private (string? Position, long Since) _commandAtLastHangCheck;

    public ObjectReplica(ObjectReplicaScheduler scheduler, ObjectKeyLayout keyLayout, ObjectCodec<TState> codec, Action wakeRunner)
    {
        (_host, _keyLayout, _codec) = (scheduler.HostServices, keyLayout, codec);
        (int latestVersion, int targetVersion) = ReadStateVersions();
        _reader = new StoredObjectReader(_host.Reader, keyLayout);
        _warnings = new ObjectWarningTracker(_host.Logger, keyLayout.ObjectName);
        _state = new RebuildableObjectState<TState>(
            codec, () => _warnings.ReportDivergence("the same commands produced a different state when they were applied again"));
        Roster = new ReplicaRoster(scheduler, keyLayout, codec.Schema, codec.SchemaBytes) { SupportedStateVersionMax = latestVersion };
        Sender = new ObjectCommandSender<TState>(_host, keyLayout, Roster, _appliedCommands);
        SnapshotManager = new ObjectSnapshotManager<TState>(_host, keyLayout, codec, _state, Roster, Sender, _warnings, wakeRunner);
        UpgradeCoordinator = new ObjectUpgradeCoordinator<TState>(_host, keyLayout.ObjectName, Roster, Sender, targetVersion, wakeRunner);
        _outcomeTracker = new CommandOutcomeTracker(_host, keyLayout, Roster, wakeRunner);
        _stallTracker = new ReplicaStallTracker(_host, keyLayout, Roster);
        if (codec.SerializationWarnings is { } serializationWarnings)
        {
            _warnings.Set(ObjectWarningKind.Serialization,
                $"No snapshot of the object '{keyLayout.ObjectName}' is stored, because serialization would change its state: "
                    + $"{serializationWarnings}");
        }
    }

    public ReplicaRoster Roster { get; }

    public ObjectCommandSender<TState> Sender { get; }

    public ObjectSnapshotManager<TState> SnapshotManager { get; }

    public ObjectUpgradeCoordinator<TState> UpgradeCoordinator { get; }

    /// <summary>The store revision that the state reflects.</summary>
    public long AppliedRevision { get; private set; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Warning"/>
    public string? Warning => _warnings.MostUrgentWarning;

    /// <summary>Whether no warning rules out a snapshot by this replica. Thread-safe.</summary>
    public bool MaySnapshot => !_warnings.BlocksSnapshots && !_warnings.Has(ObjectWarningKind.HungCommand);

    /// <summary>The store's restart count when the state was loaded.</summary>
    public long StoreGenerationAtLoad => Volatile.Read(ref _storeGenerationAtLoad);

    /// <summary>Whether the state is loaded, and the store has not been replaced since.</summary>
    public bool IsLoaded => StoreGenerationAtLoad == _host.RevisionSignal.StoreGeneration;

    /// <summary>Whether the replica is blocked at a command that it cannot apply. Thread-safe.</summary>
    public bool IsStalled => _stallTracker.IsStalled;

    /// <summary>How long <see cref="StartDueWork"/> has nothing to do, unless the object's keys change.</summary>
    public TimeSpan TimeUntilWorkDue =>
        UpgradeCoordinator.HasWork || _outcomeTracker.HasOutcomesToRecord ? TimeSpan.Zero : SnapshotManager.TimeUntilWorkDue;

    /// <summary>Applies the next batch of changes from the store, and completes the calls that waited for them.</summary>
    /// <returns>Whether the state may have changed. A stalled replica is left unloaded.</returns>
    /// <exception cref="RaftKvException">The store cannot be read now. After any other exception the replica has no state.</exception>
    public bool ApplyStoreChanges()
    {
        if (_stallTracker.IsStalled)
            UpgradeCoordinator.UpdateDeclarations();
        if (_stallTracker.CheckStillStalled())
            return false;
        long storeGeneration = _host.RevisionSignal.StoreGeneration;
        if (!IsLoaded)
            Unload();
        ObjectChangeBatch changes = IsLoaded ? _reader.ReadChangesAfter(AppliedRevision, _entryCount) : _reader.ReadSnapshotAndEntries();
        if (changes.HasDeclarationChanges)
            Roster.Refresh();
        if (Roster.CurrentView.StoredSchema is var storedSchema && storedSchema != _storedSchema)
        {
            _codec.UseStoredSchema(storedSchema);
            _storedSchema = storedSchema;
        }
        bool needsReload = !changes.IsFullLoad
            && (MustReload(changes)
                || _outcomeTracker.MergeRecordedOutcomes(changes, SnapshotManager.LatestSnapshotHeader?.CheckpointRevision ?? 0, AppliedRevision));
        bool hasChanged = !needsReload && Apply(changes, storeGeneration);
        if (changes.IsFullLoad)
            SnapshotCoveredCallCompleter.Complete(_host, _keyLayout, Sender, changes);
        if (needsReload || _stallTracker.IsStalled
            || (IsLoaded && changes is { IsFullLoad: false, SnapshotHeader: { } header } && SnapshotManager.OnSnapshotStored(header)))
        {
            Unload();
            return ApplyStoreChanges();
        }
        if (IsLoaded && changes.SnapshotHeader is { } snapshotHeader)
        {
            _outcomeTracker.DiscardUpTo(snapshotHeader.CheckpointRevision);
            RunDeferredCompletions();
        }
        Roster.StalledAtRevision = SnapshotManager.ReplayVerifier.AwaitedSnapshotRevision;
        return hasChanged;
    }

    /// <summary>Retries the command at which the replica is stalled.</summary>
    public void RetryStalledCommand() => _stallTracker.ClearStall();

    /// <summary>Advances to a revision up to which the object's keys have not changed.</summary>
    public void AdvanceAppliedRevision(long revision) => AppliedRevision = Math.Max(AppliedRevision, revision);

    /// <summary>Starts the background work that is due.</summary>
    public void StartDueWork()
    {
        if (!_isLoadedReadOnly)
            _outcomeTracker.RecordIfDue(AppliedRevision, SnapshotManager.LastCheckpointRevision);
        UpgradeCoordinator.StartDueWork(_stateVersion, DryRunMigration, SnapshotManager.TryConfirmReplay(AppliedRevision));
        if (UpgradeCoordinator.IsReadyToServe)
            SnapshotManager.StartDueWork();
    }

    /// <summary>Whether a linearizable query must wait, because it saw a command whose outcome is not recorded yet.</summary>
    public bool MustWaitForRecordedOutcome(PendingObjectCall<TState> query) =>
        query is { Revision: > 0, ObservedState: var (loadCount, revision) } && loadCount == _loadCount && !_isLoadedReadOnly
            && !_outcomeTracker.CheckRecordedOrRequestRecording(revision);

    /// <summary>Warns if a command has not returned within the request timeout. Runs on the timer's thread.</summary>
    public void WarnIfCommandHangs()
    {
        string? position = RunningCommandPosition();
        if (position != _commandAtLastHangCheck.Position)
        {
            _commandAtLastHangCheck = (position, _host.Node.Time.GetTimestamp());
            _warnings.Set(ObjectWarningKind.HungCommand, null);
        }
        else if (position is not null && _host.Node.Time.GetElapsedTime(_commandAtLastHangCheck.Since) >= _host.RequestTimeout)
        {
            _warnings.Set(
                ObjectWarningKind.HungCommand,
                $"The command at {position} of the object '{_keyLayout.ObjectName}' has not returned, so all calls to the object "
                + $"wait. If it never returns, run `raftkv objects skip {_keyLayout.ObjectName} {position}` and restart the replicas.");
        }
    }

    /// <summary>Runs a query if the state is loaded. Serializable queries may run on any thread.</summary>
    /// <param name="query">The query.</param>
    /// <param name="lockTimeout">How long to wait for the state's lock.</param>
    /// <returns>Whether the query has completed.</returns>
    public bool TryQuery(PendingObjectCall<TState> query, TimeSpan lockTimeout)
    {
        if (!_lock.TryEnter(lockTimeout))
            return false;
        try
        {
            if (!IsLoaded)
                return false;
            if (query.ObservedState?.Loads != _loadCount)
            {
                (query.ObservedState, query.Failure) = ((_loadCount, _outcomeTracker.LastAppliedEntryRevision), null);
                query.Run(_state.Value, command: null);
            }
        }
        catch (Exception exception)
        {
            query.Failure = exception;
        }
        finally
        {
            _lock.Exit();
        }
        if (MustWaitForRecordedOutcome(query))
            return false;
        query.Complete();
        return true;
    }

    /// <summary>Releases the state. Queries wait until it is loaded again.</summary>
    public void Unload()
    {
        lock (_lock)
        {
            Volatile.Write(ref _storeGenerationAtLoad, -1);
            _state.Release();
        }
    }

    /// <summary>Returns diagnostic data. It can be called from any thread, so the data may be slightly stale.</summary>
    /// <param name="storedHeader">The header of the stored snapshot, which is reported if the replica could not load it.</param>
    public ObjectFacts Describe(ObjectSnapshotHeader? storedHeader)
    {
        ObjectSnapshotHeader? header = SnapshotManager.LatestSnapshotHeader ?? storedHeader;
        return new ObjectFacts
        {
            Name = _keyLayout.ObjectName,
            Version = Math.Max(_stateVersion, storedHeader?.StateVersion ?? 0),
            LatestVersion = Roster.SupportedStateVersionMax,
            SnapshotBytes = header?.StateLength ?? 0,
            SnapshotRevision = header?.CheckpointRevision ?? 0,
            SnapshotAgeSeconds = SnapshotManager.SnapshotStoredAt is { } storedAt
                ? Math.Round(_host.Node.Time.GetElapsedTime(storedAt).TotalSeconds)
                : null,
            Entries = Math.Max(0, _entryCount - (header?.EntryCount ?? 0)),
            Applying = RunningCommandPosition(),
            Warning = Warning,
        };
    }

    private static (int Latest, int Target) ReadStateVersions()
    {
        if (!typeof(TState).IsAssignableTo(typeof(IVersionedState)) || new TState() is not IVersionedState initialState)
            return (0, 0);
        string stateTypeName = typeof(TState).Name;
        if (initialState.Version != 0)
        {
            throw new ArgumentException(
                $"{stateTypeName}.Version starts at {initialState.Version}. Remove its initializer, or stored states would skip migrations.");
        }
        return initialState.TargetVersion >= 0 && initialState.TargetVersion <= initialState.LatestVersion
            ? (initialState.LatestVersion, initialState.TargetVersion)
            : throw new ArgumentException(
                $"{stateTypeName}.TargetVersion is {initialState.TargetVersion}. Use 0 to LatestVersion ({initialState.LatestVersion}).");
    }

    private string? RunningCommandPosition() =>
        _runningCommand is ({ } entry, int commandIndex) ? new CommandPosition(entry.StoredPair!.ModRevision, commandIndex).ToString() : null;

    private bool DryRunMigration(int version)
    {
        lock (_lock)
        {
            Exception? exception = _state.Apply((default, version), null, null, isDryRun: true);
            _ = _state.Value;
            if (exception is not null)
                WarnMigrationFailed(version, exception);
            return exception is null;
        }
    }

    private void WarnMigrationFailed(int version, Exception exception) => _warnings.Set(
        ObjectWarningKind.Migration,
        $"The migration of the object '{_keyLayout.ObjectName}' to version {version} threw {exception.GetType().Name}, "
        + $"so the state keeps its version. Fix {typeof(TState).Name}.MigrateTo and deploy again.",
        exception);

    private bool MustReload(ObjectChangeBatch changes) => _isLoadedReadOnly
        ? !_host.Proposer.RefusesPuts || changes is not { Entries: [], FailedPositions: [], OutcomeWatermarkRevision: null, SnapshotHeader: null }
        : _outcomeTracker.HasOutcomesToRecord && _host.Proposer.RefusesPuts;

    private bool Apply(ObjectChangeBatch changes, long storeGeneration)
    {
        bool hasChanged = changes.IsFullLoad;
        try
        {
            lock (_lock)
            {
                Volatile.Write(ref _storeGenerationAtLoad, -1);
                int applicableEntryCount = changes.IsFullLoad ? LoadFromSnapshot(changes) : changes.Entries.Count;
                for (int i = 0; i < applicableEntryCount && !_stallTracker.IsStalled; i++)
                    hasChanged |= Apply(changes.Entries[i], changes.IsFullLoad);
                if (_stallTracker.IsStalled)
                    return false;
                _entryCount += changes.Entries.Count - applicableEntryCount;
                (AppliedRevision, _stateVersion) = (changes.Revision, _state.Version);
                Volatile.Write(ref _storeGenerationAtLoad, storeGeneration);
            }
        }
        finally
        {
            _runningCommand = default;
            Sender.MarkApplying(null);
            RunDeferredCompletions();
        }
        return hasChanged;
    }

    private void RunDeferredCompletions()
    {
        while (_deferredCompletions.TryPeek(out (long Revision, long Id, Action<long> Finish) nextCompletion)
            && _outcomeTracker.CheckRecordedOrRequestRecording(nextCompletion.Revision))
        {
            _deferredCompletions.Dequeue();
            if (Sender.TakeCalls(nextCompletion.Id) is not null)
                nextCompletion.Finish(AppliedRevision);
        }
    }

    // Returns how many of the entries to apply.
    private int LoadFromSnapshot(ObjectChangeBatch changes)
    {
        _deferredCompletions.Clear();
        RequireSupportedStateVersion(changes.SnapshotHeader?.StateVersion ?? 0);
        _state.Load(changes.SnapshotState);
        _outcomeTracker.Reset(changes);
        _isLoadedReadOnly = _host.Proposer.RefusesPuts;
        int applicableEntryCount = changes.Entries.Count;
        // While frozen, drop the unsettled entries at the end. Keep entries of earlier releases, which may have been acknowledged without a record.
        while (_isLoadedReadOnly && applicableEntryCount > 0 && changes.Entries[applicableEntryCount - 1].StoredPair is { } lastPair
            && lastPair.ModRevision > _outcomeTracker.RecordedUpToRevision
            && _keyLayout.HasAwaitsOutcomeFlag(lastPair.Key.Span))
        {
            applicableEntryCount--;
        }
        _entryCount = changes.SnapshotHeader?.EntryCount ?? 0;
        _loadCount++;
        SnapshotManager.OnLoaded(changes.SnapshotHeader);
        return applicableEntryCount;
    }

    private void RequireSupportedStateVersion(int version)
    {
        if (version > Roster.SupportedStateVersionMax)
        {
            throw new NotSupportedException($"The object's state was migrated to version {version}, but this build supports only up to version "
                + $"{Roster.SupportedStateVersionMax}. Deploy a build that has the migration.");
        }
    }

    private bool Apply(ObjectLogEntry entry, bool isLoading)
    {
        _entryCount++;
        long entryId = _keyLayout.ParseEntryId(entry.StoredPair!.Key.Span);
        List<PendingObjectCall<TState>>? calls = Sender.MarkApplying(entryId);
        Action<long>? completionCallback = entry.IsCheckpoint
            ? SnapshotManager.ApplyControlEntry(entry, _entryCount, calls?[0], isLoading)
            : ApplyCommands(entry, calls);
        if (completionCallback is not null && !_stallTracker.IsStalled)
            _deferredCompletions.Enqueue((_outcomeTracker.LastAppliedEntryRevision, entryId, completionCallback));
        return !entry.IsCheckpoint;
    }

    // Returns the action that completes the entry's calls, or null if it has none on this replica.
    private Action<long>? ApplyCommands(ObjectLogEntry entry, List<PendingObjectCall<TState>>? calls)
    {
        _outcomeTracker.BeginEntry(entry.StoredPair!);
        for (int i = 0; i < Math.Max(1, entry.Commands.Count) && !_stallTracker.IsStalled; i++)
            Apply(entry, i, calls?[i]);
        _appliedCommands.Add(entry.Commands.Count, entry.StoredPair!.Value.Length, areApplicationCommands: true);
        SnapshotManager.OnCommandEntry(entry.StoredPair!, isLocal: calls is not null);
        return calls is null ? null : _ => calls.ForEach(static call => call.Complete());
    }

    private void Apply(ObjectLogEntry entry, int commandIndex, PendingObjectCall<TState>? call)
    {
        CommandPosition position = new(entry.StoredPair!.ModRevision, commandIndex);
        // A command that is recorded as failed still runs if its caller is waiting, so that the caller gets the original exception.
        bool isRecordedAsFailed = _outcomeTracker.HasRecordedFailure(position);
        if (isRecordedAsFailed && call is not { IsCompleted: false })
            return;
        _runningCommand = (entry, commandIndex);
        RequireSupportedStateVersion(entry.MigrationTargetVersion);
        bool needsMigration = entry.MigrationTargetVersion > 0 && entry.MigrationTargetVersion > _state.Version;
        Exception? exception = needsMigration
            ? _state.Apply((default, entry.MigrationTargetVersion), null, null, isDryRun: isRecordedAsFailed)
            : null;
        if (entry.MigrationTargetVersion == 0 && DeserializeCommandOrStall(entry, commandIndex, call) is { } command)
            exception = _state.Apply((entry.Commands[commandIndex], 0), command, call, isDryRun: isRecordedAsFailed);
        call?.Failure = exception ?? (isRecordedAsFailed ? SnapshotCoveredCallCompleter.RecordedAsFailedError(position) : null);
        if (exception is null)
        {
            if (needsMigration && !isRecordedAsFailed)
                ObjectLogMessages.Migrated(_host.Logger, _keyLayout.ObjectName, entry.MigrationTargetVersion);
            return;
        }
        SnapshotManager.OnRollback(_state.PendingReplayBytes);
        if (needsMigration)
        {
            UpgradeCoordinator.OnMigrationFailed();
            WarnMigrationFailed(entry.MigrationTargetVersion, exception);
        }
        if (!isRecordedAsFailed && !_outcomeTracker.TryMarkFailedLocally(position))
            StallAtCommand(entry, commandIndex, exception);
    }

    // Returns null, and stalls the replica, if the command cannot be deserialized.
    private ICommand<TState>? DeserializeCommandOrStall(ObjectLogEntry entry, int commandIndex, PendingObjectCall<TState>? call)
    {
        try
        {
            ICommand<TState> command = call?.DeserializedCommand ?? _state.DeserializeCommand(entry.Commands[commandIndex]);
            call?.DeserializedCommand = null;
            return command;
        }
        catch (InvalidDataException deserializationError)
        {
            _stallTracker.BeginStall(entry.StoredPair!, commandIndex, deserializationError);
            return null;
        }
    }

    private void StallAtCommand(ObjectLogEntry entry, int commandIndex, Exception exception)
    {
        CommandPosition position = new(entry.StoredPair!.ModRevision, commandIndex);
        InvalidOperationException fault = new(
            $"The {(entry.MigrationTargetVersion > 0 ? "migration" : _codec.GetCommandName(entry.Commands[commandIndex].Span))} at {position} throws "
            + $"{exception.GetType().Name} on this replica, but its caller may have seen it succeed. "
            + (exception is OutOfMemoryException ? "Give this replica more memory" : "Start a replica of a build in which the command succeeds")
            + $". If there is no such build, or to discard the command, run `raftkv objects skip {_keyLayout.ObjectName} {position}`.",
            exception);
        Roster.IsPriorityRecorder |= position.Revision <= _outcomeTracker.RecordedUpToRevision;
        _stallTracker.BeginStall(entry.StoredPair, commandIndex, fault);
    }
}
