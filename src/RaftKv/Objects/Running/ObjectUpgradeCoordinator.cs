namespace RaftKv.Objects;

/// <summary>Keeps a replica's declaration stored, and migrates the state once every replica supports the new version. Not thread-safe.</summary>
/// <param name="host">The store.</param>
/// <param name="objectName">The object's name.</param>
/// <param name="roster">The declarations.</param>
/// <param name="sender">Writes the migration's entry.</param>
/// <param name="targetVersion">See <see cref="IVersionedState.TargetVersion"/>.</param>
/// <param name="wakeRunner">Schedules another step of the replica.</param>
internal sealed class ObjectUpgradeCoordinator<TState>(
    ObjectHostServices host, string objectName, ReplicaRoster roster, ObjectCommandSender<TState> sender, int targetVersion, Action wakeRunner)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly ThrottledBackgroundJob _storeDeclarationJob = new(host, objectName, "declare what this replica knows", RetryDelay, wakeRunner);
    private readonly ThrottledBackgroundJob _migrateJob = new(host, objectName, "migrate its state", RetryDelay);
    private readonly ThrottledBackgroundJob _pruneDeclarationsJob = new(host, objectName, "delete the declarations of ended replicas", RetryDelay);
    private volatile bool _hasTriedToDeclare;
    private volatile bool _hasTriedToMigrate;
    private bool? _migrationDryRunSucceeded;
    private bool _isReplayConfirmed;

    /// <summary>
    /// Whether the first attempts to declare the replica and to migrate have finished. Commands and linearizable queries wait until then.
    /// </summary>
    /// <remarks>After a stall, they wait again until the declaration is updated, because it stops older builds from storing snapshots.</remarks>
    public bool IsReadyToServe
    {
        get => field && _isReplayConfirmed && (roster.CurrentView.LocalDeclaration is not { StalledAtRevision: > 0 } || host.Proposer.RefusesPuts);
        private set;
    }

    public bool HasWork { get; private set; } = true;

    /// <summary>Called when a migration in the log has thrown. The migration is not retried until a restart.</summary>
    public void OnMigrationFailed() => _migrationDryRunSucceeded = false;

    /// <summary>Keeps the declarations up to date. A stalled replica does this too.</summary>
    public void UpdateDeclarations()
    {
        if (!roster.IsDeclarationCurrent && _storeDeclarationJob.CanStart)
            _storeDeclarationJob.Start(DeclareReplicaAsync);
        if (roster.MustProbeMembers && _pruneDeclarationsJob.CanStart && !_migrateJob.IsRunning)
            _pruneDeclarationsJob.Start(roster.ProbeAndPruneAsync);
    }

    /// <param name="stateVersion">The version of the state.</param>
    /// <param name="dryRunMigration">Runs the migrations up to a version without keeping the result; returns whether they succeeded.</param>
    /// <param name="isReplayConfirmed">Whether the <see cref="StartupReplayVerifier"/> lets the replica proceed.</param>
    public void StartDueWork(int stateVersion, Func<int, bool> dryRunMigration, bool isReplayConfirmed)
    {
        _isReplayConfirmed = isReplayConfirmed;
        if (!isReplayConfirmed)
        {
            HasWork = true;
            UpdateDeclarations();
            return;
        }
        // Read the flags first. If an attempt has finished, its effects are then visible to the reads below.
        (bool hasTriedToDeclare, bool hasTriedToMigrate) = (_hasTriedToDeclare, _hasTriedToMigrate);
        bool isDeclared = roster.IsDeclarationCurrent;
        bool isMigrationDue = stateVersion < targetVersion && _migrationDryRunSucceeded != false;
        bool mayMigrate = isMigrationDue && isDeclared && hasTriedToDeclare && roster.FindIncompatibility(roster.CurrentView, targetVersion) is null
            && (_migrationDryRunSucceeded ??= dryRunMigration(targetVersion));
        if (mayMigrate && _migrateJob.CanStart)
            _migrateJob.Start(MigrateAsync);
        UpdateDeclarations();
        if (hasTriedToDeclare && (!mayMigrate || hasTriedToMigrate))
            IsReadyToServe = true;
        HasWork = !IsReadyToServe || !isDeclared || isMigrationDue || roster.MustProbeMembers;
    }

    private async Task DeclareReplicaAsync()
    {
        try
        {
            await roster.DeclareAsync().InPlace();
        }
        finally
        {
            _hasTriedToDeclare = true;
            wakeRunner();
        }
    }

    // Migrate only if every member responds. An unresponsive member may be down with an older build.
    private async Task MigrateAsync()
    {
        try
        {
            if (!(await roster.ProbeAndPruneAsync().InPlace()).Values.Any(
                response => response is null || response.SupportedStateVersionMax < targetVersion))
                await sender.MigrateAsync(targetVersion).InPlace();
        }
        finally
        {
            _hasTriedToMigrate = true;
            wakeRunner();
        }
    }
}
