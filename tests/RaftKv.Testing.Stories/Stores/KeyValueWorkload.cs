using System.Globalization;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A workload for the key-value store's public API: puts, deletes, transactions, counters, fenced locks, all kinds of reads, compactions and watches.
/// Every call and response is recorded in a history, which is checked at the end.
/// </summary>
internal sealed class KeyValueWorkload : Workload
{
    private readonly SortedDictionary<NodeId, (IRaftNode Requests, KeyValueStore Store)> _stores = [];
    private readonly List<SimulatedWatchClient> _watchers = [];
    private readonly SplittableRandom _random = new(0x7761746368);
    private long _revisionAtLowDiskSpace;
    private long _writeCount;
    private BackupWorkload? _backupWorkload;
    private Task? _applicationFinishTask;

    /// <inheritdoc/>
    public override bool IsUndecided { get; protected set; }

    /// <summary>Everything that clients and watches saw.</summary>
    public History History { get; } = new();

    /// <inheritdoc/>
    protected override int FormatMax => SimulatedBuildCatalog.KeyValueFormatMax;

    internal override bool UsesProgressScenarios => true;

    internal override bool RunsOnOneThread => true;

    internal override bool IsFinishingAfterFaults => _applicationFinishTask is { IsCompleted: false };

    internal IApplicationWorkload? Application { get; set; }

    internal StoreCallRecorder Calls => field ??= new StoreCallRecorder(this);

    internal LockHolderLedger LockHolders { get; } = new();

    private bool HasHistoryBound => StoreFeatures.HasFlag(StoreFeatures.BoundedHistory);

    // Near its quota, a store may drop all of a history that has the default bound. One value that fills it is also most of a small bound.
    private bool HasQuota => Application?.StoreQuotaBytes > 0;

    // Only a write pattern sets the cache's size. One of its batches exceeds the bound on the history, so compacting that batch may leave nothing.
    private bool HasWritePattern => CacheBytes > 0;

    private WriteOutcomeWorkload OutcomeWorkload => field ??= new WriteOutcomeWorkload(this);

    private ErasureWorkload ErasureWorkload => field ??= new ErasureWorkload(this);

    private RecoveryWorkload Recovery => field ??= new RecoveryWorkload(this);

    private LongLivedReads LongLivedReads => field ??= new LongLivedReads(this);

    // The newest revision that a client has asked to compact, that an erasure has compacted, or that a full disk has allowed to be dropped.
    private long HighestExpectedCompactRevision =>
        Math.Max(Math.Max(Calls.RequestedCompactRevision, ErasureWorkload.ErasedRevision), _revisionAtLowDiskSpace);

    /// <inheritdoc/>
    internal override IStateMachine Open(NodeId member, IStorageDirectory directory) =>
        new KeyValueStateMachine(directory, CreateMvccOptions(member), wakesWatchesInline: true)
        {
            SessionsMax = StoreFeatureConfigurator.SessionsMax(StoreFeatures),
            CleanupStepsPerRound = member.Value % 3 == 0 ? 64 : 4,
        };

    /// <inheritdoc/>
    internal override void Close(NodeId member, IStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        LongLivedReads.Close(member);
        _backupWorkload?.CloseReplicatedCounter(member);
        if (_stores.Remove(member, out (IRaftNode, KeyValueStore Store) openStore))
            _ = openStore.Store.DisposeAsync().AsTask();

        // End the watches and dispose of the state machine directly, because the store would wait for readers and timers of the dead process.
        KeyValueStateMachine storeMachine = (KeyValueStateMachine)machine;
        storeMachine.RevisionSignal.Close(new ObjectDisposedException(nameof(KeyValueStore)));
        storeMachine.Dispose();
    }

    /// <inheritdoc/>
    internal override IEnumerable<string> Prologue(int members) => StoreActionGenerator.InitialActions(members);

    /// <inheritdoc/>
    internal override string Draw(SplittableRandom random, int members, long number)
    {
        ArgumentNullException.ThrowIfNull(random);
        return StoreActionGenerator.GenerateAction(random, members, number);
    }

    /// <inheritdoc/>
    internal override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(words);
        ArgumentNullException.ThrowIfNull(random);
        return words.Split(' ') switch
        {
            ["watch", var pause] => AddWatcher(client, pause).WatchForeverAsync(node),
            ["backup", .. var step] => RunBackupStepAsync(step, node, random),
            ["app", .. var step] when Application is not null => Application.RunClientActionAsync(step, node, random),
            ["open"] => new BankClient(this, Calls, client).CreateAccountsAsync(node),
            ["outcome", var kind, var number] => OutcomeWorkload.RunClientActionAsync(client, node, kind, ParseLong(number), random),
            ["put", var key, var value] => Calls.CallAndRecordAsync(client, node, $"put {key} {value}"),
            ["del", var key] => Calls.CallAndRecordAsync(client, node, $"del {key}"),
            ["get", var key] => Calls.CallAndRecordAsync(client, node, $"get {key}"),
            ["stale", var key] => Calls.CallAndRecordAsync(client, node, $"stale get {key}"),
            ["look", var key] => Calls.CallAndRecordAsync(
                client, node, $"txn {Calls.LastSeenValueCondition(key)} ? get {key} : get pair/{key} ; get {key}"),
            ["audit"] => new BankClient(this, Calls, client).AuditAsync(node, random),
            ["past", var revisionsBack] => Calls.CallAndRecordAsync(client, node, $"@{PastRevision(revisionsBack)} range a z"),
            ["swap", var key, var value] => Calls.CallAndRecordAsync(
                client, node, $"txn {Calls.LastSeenValueCondition(key)} ? put {key} {value} : get {key}"),
            ["both", var key, var value] => Calls.CallAndRecordAsync(
                client, node, $"txn {Calls.LastSeenValueCondition(key)} ? get {key} ; put {key} {value} ; put pair/{key} {value} : del pair/{key}"),
            ["transfer", var from, var to, var amount] => new BankClient(this, Calls, client).TransferAsync(node, from, to, ParseLong(amount)),
            ["count", var counterKey] => new CounterClient(Calls, client).IncrementAsync(node, counterKey),
            ["lease", var id, var millis] => new LeaseRenewingClient(this, ParseLong(id), ParseLong(millis)).GrantAndRenewAsync(node, random),
            ["expire", var name, var millis] => new ExpiringKeyClient(this, name, ParseLong(millis)).PutAndCheckLifetimeAsync(node, random),
            ["mutex", var name, var id, var millis] =>
                new EtcdStyleLockClient(this, name, ParseLong(id), ParseLong(millis)).AcquireAndReleaseAsync(node, random),
            ["handle", var name, var millis] => LockHandleClient.ContendAsync(
                this, name, [node, NextMember(node), NextMember(NextMember(node))], ParseLong(millis), random),
            ["lock", var name, var token] => new FencedLockClient(this, Calls, client).LockWriteAndUnlockAsync(node, name, token, random),
            ["compact", var revisionsBack] => Calls.CompactAsync(node, PastRevision(revisionsBack)),
            ["secret", var marker, var padding] => ErasureWorkload.PutAndDeleteSecretAsync(client, node, marker, ParseLong(padding)),
            ["erase"] => ErasureWorkload.EraseAsync(node),
            // The condition never holds, so the log grows and the store does not.
            ["bulk", var bytes] => Calls.CallAndRecordAsync(
                client, node, $"txn bulk=set ? put bulk {IncompressibleText(random, ParseLong(bytes))} :"),
            ["force", var member] => Recovery.KeepSurvivorAsync(Cluster.NodeOrSuccessor(ParseLong(member)), random),
            ["verify"] => VerifyStoreAsync(node),
            ["hold", var millis] => LongLivedReads.KeepViewOpenAsync(node, NowMicros + (1000 * ParseLong(millis))),
            _ => throw new FormatException($"'{words}' is not a valid client action."),
        };
    }

    /// <inheritdoc/>
    internal override async Task<bool> ProbeAsync(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        string client = FormattableString.Invariant($"p{node.Id}");
        // With many concurrent writes of one key, the search for a linearization would reach its limit.
        string key = Cluster.Options.Peers is null ? "probe" : FormattableString.Invariant($"probe{node.Id.Value / 4}");
        string putCallText = FormattableString.Invariant($"put {key} {client}.{NowMicros}");
        return await Calls.CallAndRecordAsync(client, node, putCallText).ConfigureAwait(false) is not null
            && await Calls.CallAndRecordAsync(client, node, $"get {key}").ConfigureAwait(false) is not null;
    }

    /// <inheritdoc/>
    internal override Task WriteAsync(SimulatedNode node) =>
        Calls.CallAndRecordAsync("wake", node, FormattableString.Invariant($"put probe wake.{NowMicros}"));

    /// <inheritdoc/>
    public override bool IsSettled()
    {
        if (_applicationFinishTask is null && Application is not null)
            FailRunOnError(_applicationFinishTask = Application.FinishAfterFaultsAsync());
        if (_applicationFinishTask is { IsCompletedSuccessfully: false })
            return false;
        long revision = Nodes.Where(node => node.IsWorking).Max(node => MachineOf(node).Store.Revision);
        AwaitedCondition = !ErasureWorkload.IsLastErasureFinished() ? "an erasure"
            : _watchers.Find(watcher => watcher.NextRevision != revision + 1) is { } laggingWatcher
                ? $"a watch that expects revision {laggingWatcher.NextRevision}"
            : !HaveLeasesExpired() ? "leases to expire"
            : _backupWorkload?.IsFullyBackedUp() == false ? "a backup"
            : !TrustedMembers().All(node => StoreFeatureConfigurator.IsHistoryBounded(MachineOf(node).Store, StoreFeatures)) ? "a compaction"
            : null;
        return AwaitedCondition is null;
    }

    /// <inheritdoc/>
    internal override string Fingerprint(SimulatedNode node)
    {
        using MvccReadTransaction snapshot = MachineOf(node).Store.BeginRead();
        snapshot.TryHash(0, out uint hash);
        return string.Create(CultureInfo.InvariantCulture, $"{snapshot.Revision}:{hash:X8}");
    }

    /// <inheritdoc/>
    public override IReadOnlyList<string> Judge()
    {
        List<string> violations = [.. ErasureWorkload.FindViolations()];
        foreach (SimulatedNode node in Nodes.Where(node => node.IsWorking && !IsDamaged(node)))
        {
            RecordEvent(MemberStateReader.CaptureMemberStateEvent(node));
            violations.AddRange(MemberStateReader.FindLeftoverLeasedKeys(node, EtcdStyleLockClient.LockKeyPrefix));
            violations.AddRange(MemberStateReader.FindLeftoverLeasedKeys(node, ExpiringKeyClient.KeyPrefix));
            violations.AddRange(OutcomeWorkload.FindViolations(MachineOf(node).Store));
            if (!HasAnyMemberEverDiverged && !HasQuota && !(HasWritePattern && HasHistoryBound))
                violations.AddRange(StoreFeatureConfigurator.FindExcessiveCompaction(MachineOf(node).Store, HighestExpectedCompactRevision));
            violations.AddRange(MachineOf(node).Store.Check().Defects.Select(defect => $"member {node.Id}: {defect}"));
        }
        IHistoryChecker[] extraCheckers =
        [
            new TransferSum(BankClient.AccountPrefix, BankClient.TotalBalance),
            new CounterTotal(CounterClient.KeyPrefix),
            new LockSafety(FencedLockClient.LockPrefix, FencedLockClient.FencedKeyPrefix),
        ];
        IReadOnlyList<IHistoryChecker> standardCheckers = HistoryCheckers.All;
        IReadOnlyList<string> historyViolations = HistoryCheckers.Check(History, [.. standardCheckers, .. extraCheckers]);
        IsUndecided = standardCheckers.OfType<LinearizableCalls>().Any(linearizabilityChecker => linearizabilityChecker.Undecided > 0);
        Cluster.ActiveCheckers.UnionWith(standardCheckers.Concat(extraCheckers).Where(HasSubjectOf).Select(static checker => checker.GetType()));
        if (violations.Count + historyViolations.Count > 0)
            return [.. violations, .. historyViolations];
        _backupWorkload?.VerifyRestoreProperty(CheckRestoredAsync, NewerTruthScenario.Run);
        long lastRevision = TrustedMembers().Select(static node => MachineOf(node).Store.Revision).Append(Calls.HighestSeenRevision).Max();
        return Recovery.FindViolations(lastRevision, CheckRestoredAsync);
    }

    /// <inheritdoc/>
    internal override void Check(SimulatedNode node)
    {
        // The leader serves the leases and saves the backups. Any member can become the leader, so each needs an open store.
        if (node is { IsWorking: true })
            _ = StoreOf(node);
        // A replicated object enables the default history limit. A leader drops such a history before its full disk rejects a write.
        if (node is { IsWorking: true } && MachineOf(node).Store.Revision > _revisionAtLowDiskSpace
            && Nodes.Any(static member => member.Disk.CapacityBytes < long.MaxValue) && StoreOf(node).HistoryMonitor.Policy.CanDropHistoryForWrites())
        {
            _revisionAtLowDiskSpace = MachineOf(node).Store.Revision;
        }
        _backupWorkload?.UpdateObjectIntegrity();
    }

    internal override Scenario ExtendScenario(Scenario scenario) =>
        ErasureWorkload.AddErasureSteps(
            ExpiringKeyClient.AddExpirySteps(WriteOutcomeStepGenerator.AddOutcomeSteps(BackupWorkload.AddBackupSteps(scenario))));

    internal override void ObserveCluster(string? fault) => Application?.ObserveCluster(fault);

    internal override Task PrepareStopAsync(SimulatedNode node, TimeSpan gracePeriod) => StoreOf(node).PrepareStopAsync(gracePeriod);

    internal override Task DrainBeforeShutdownAsync(SimulatedNode node) => Application?.StopBackgroundWorkAsync(node) ?? Task.CompletedTask;

    internal override async Task StopMemberAsync(SimulatedNode node)
    {
        LongLivedReads.Close(node.Id);
        KeyValueStore store = StoreOf(node);
        store.WriteCheckpointOnClose();
        try
        {
            await store.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (error is RaftKvException or StorageException)
        {
            // The process has ended, or an injected disk fault has hit the last checkpoint.
            Cluster.TraceEvent(node.Id, $"fails to close: {error.Message}");
        }
    }

    internal override async Task<long?> TryWriteAsync(SimulatedNode node) =>
        (await Calls.CallAndRecordAsync($"last{_writeCount++}", node, $"put last{node.Id} {_writeCount}").ConfigureAwait(false))?.Revision
        ?? (HasQuota ? 0 : null);

    internal override long? GetBackedUpRevision() => _backupWorkload?.SavedRevision;

    internal override async Task<NodeId[]?> ListMembersWithCopiesAsync(SimulatedNode node)
    {
        // Earlier formats have no record of former members.
        if (Cluster.Options is not { RaisesFormat: true, Formats.Max.Machine: SimulatedBuildCatalog.KeyValueFormatMax })
            return null;
        ErasureStatus status = await StoreOf(node).GetErasureStatusAsync().ConfigureAwait(false);
        // A former member that has finished an erasure is not named.
        return ErasureWorkload.ErasedRevision > 0
            ? null
            : [.. status.Members.Select(static member => member.NodeId), .. status.FormerMembers.Select(static member => member.NodeId)];
    }

    internal void RecordEvent(Func<long, HistoryEvent> createEvent) => History.Add(createEvent(NowMicros));

    internal long VirtualNowMicros => NowMicros;

    /// <summary>The length of a second on the fastest member's clock, in real seconds.</summary>
    internal double FastestClockScale => Nodes.Min(node => node.Conditions.TickMicros) / (double)TickMicros;

    /// <summary>Whether every member's state is trusted.</summary>
    internal bool AreAllMembersTrusted => Nodes.All(node => CreateTrustTracker(node).IsTrusted);

    /// <summary>Whether no running member has damaged files.</summary>
    internal bool AreAllMembersReadable => !Nodes.Any(node => node.IsWorking && IsDamaged(node));

    /// <summary>Returns the working members whose state is trusted.</summary>
    internal IEnumerable<SimulatedNode> TrustedMembers() =>
        Nodes.Where(node => node.IsWorking && !IsDamaged(node) && CreateTrustTracker(node).IsTrusted);

    /// <summary>Whether a member's stored state was damaged.</summary>
    internal bool HasDamagedState(SimulatedNode node) => IsDamaged(node);

    /// <summary>Returns the revision below which a read may rightly fail as compacted.</summary>
    internal long ExpectedCompactRevision(CompactedException error) =>
        HasHistoryBound || HasQuota ? error.CompactedRevision : HighestExpectedCompactRevision;

    internal long Draw(long max) => 1 + _random.Next(max);

    /// <summary>Returns the next member, wrapping around.</summary>
    internal SimulatedNode NextMember(SimulatedNode node) => Nodes[(int)(node.Id.Value % Nodes.Count)];

    /// <summary>Returns the store of a member's current process, and opens it if necessary.</summary>
    internal KeyValueStore StoreOf(SimulatedNode node)
    {
        if (_stores.TryGetValue(node.Id, out (IRaftNode Requests, KeyValueStore Store) cachedStore) && cachedStore.Requests == node.Requests)
            return cachedStore.Store;
        KeyValueStore store = KeyValueStore.Over(
            node.Requests!, MachineOf(node), CreateStoreOptions(node, _backupWorkload?.Environment.Target.EncryptionKeys.KeysForNextProcess()));
        StoreFeatureConfigurator.LimitResponseBytes(MachineOf(node), StoreFeatures);
        _stores[node.Id] = (node.Requests!, store);
        return store;
    }

    // A checkpoint about every dozen writes lets crashes interrupt them. Without a reserve, pages are reused sooner, which exposes bugs in their
    // reuse. Every second member treats its store as larger than memory, so that members hold the same data in different files.
    private MvccOptions CreateMvccOptions(NodeId member) => new()
    {
        PageSizeBytes = 1024,
        CacheBytes = CacheBytes > 0 ? CacheBytes : 1 << 20,
        CacheBytesMin = 0,
        CheckpointBytes = CacheBytes > 0 ? CacheBytes / 4 : 2048,
        ReserveBytes = 0,
        SettledBytesMax = member.Value % 2 == 0 ? 0 : null,
    };

    private Task CheckRestoredAsync(KeyValueStore restored) => Application?.CheckRestoredAsync(restored) ?? Task.CompletedTask;

    // Returns whether the history has anything that a checker could reject.
    private bool HasSubjectOf(IHistoryChecker checker) => checker switch
    {
        WatchOrder => History.Events.Any(static happened => happened is WatchDelivered),
        ReplicaEquality => History.Events.Count(static happened => happened is MemberState) > 1,
        TransferSum => HasWrittenUnder(BankClient.AccountPrefix),
        CounterTotal => HasWrittenUnder(CounterClient.KeyPrefix),
        LockSafety => HasWrittenUnder(FencedLockClient.FencedKeyPrefix),
        LinearizableCalls when IsUndecided => false,
        _ => HasWrittenUnder(""),
    };

    private bool HasWrittenUnder(string prefix) => History.Calls.Any(call => call is { Call.IsReadOnly: false, Answer.Succeeded: true }
        && call.Call.Then.Any(step => step.Key.StartsWith(prefix, StringComparison.Ordinal)));

    // The small watch cache holds only some of the events that a watch has missed.
    private KeyValueStoreOptions CreateStoreOptions(SimulatedNode node, (string? Current, string? Previous)? encryptionKeys) => new()
    {
        RequestTimeout = Application?.RequestTimeout ?? StoreFeatureConfigurator.RequestTimeout(StoreFeatures, SlowDiskTimeoutMicros),
        HistoryBytesMax = HasHistoryBound ? StoreFeatureConfigurator.HistoryBytesMax : null,
        WatchCacheBytes = 4096,
        // The default depends on the machine, and a seed must run the same way everywhere.
        MemoryBudgetBytes = Application?.MemoryBudgetBytes ?? 1L << 30,
        StoreBytesMax = Application?.StoreQuotaBytes ?? 0,
        Backup = _backupWorkload?.Environment.CreateBackupOptions(node),
        BackupEncryptionKey = encryptionKeys?.Current,
        PreviousBackupEncryptionKey = encryptionKeys?.Previous,
        TimeProvider = _backupWorkload?.Environment.CreateClock(node) ?? TimeProvider.System,
        LeaseTimeProvider = node.Requests!.Time,
        LoggerFactory = Cluster.Options.ApplicationFaults,
    };

    private Task RunBackupStepAsync(string[] step, SimulatedNode node, SplittableRandom random)
    {
        if (step is ["on", var streamMode, .. var encryptionModeWords])
            _backupWorkload = new BackupWorkload(
                this, canSeek: streamMode == "seeks", encryptionModeWords.FirstOrDefault(), StoreFeatureConfigurator.SessionsMax(StoreFeatures));
        else
            _backupWorkload?.RunAction(step, node, StoreOf(node), random);
        return Task.CompletedTask;
    }

    // The leader expires the leases, and any member can become the leader, so each needs an open store.
    private bool HaveLeasesExpired()
    {
        bool haveLeasesExpired = true;
        foreach (SimulatedNode node in Nodes.Where(node => node.IsWorking && !IsDamaged(node)))
        {
            _ = StoreOf(node);
            haveLeasesExpired &= !LeaseRenewingClient.HasAnyLease(MachineOf(node).Store);
        }
        return haveLeasesExpired;
    }

    internal static KeyValueStateMachine MachineOf(SimulatedNode node) => (KeyValueStateMachine)node.Machine!;

    private static string IncompressibleText(SplittableRandom random, long length) =>
        string.Concat(Enumerable.Range(0, (int)length / 16).Select(_ => random.NextUInt64().ToString("x16", CultureInfo.InvariantCulture)));

    private static long ParseLong(string word) => long.Parse(word, CultureInfo.InvariantCulture);

    private SimulatedWatchClient AddWatcher(string name, string pauseMicros)
    {
        SimulatedWatchClient watcher = new(name, this, ParseLong(pauseMicros));
        _watchers.Add(watcher);
        return watcher;
    }

    private long PastRevision(string revisionsBack) => Math.Max(1, Calls.HighestSeenRevision - ParseLong(revisionsBack));

    // Waits for the task, or until the member's process is gone. In that case the task may never complete.
    internal static async Task WaitForTaskOrProcessExitAsync(Task requestTask, SimulatedNode node)
    {
        TaskCompletionSource completion = new();
        void SignalCompletion() => completion.TrySetResult();
        node.ProcessExited += SignalCompletion;
        _ = requestTask.ContinueWith(
            _ => SignalCompletion(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        await completion.Task.ConfigureAwait(false);
        node.ProcessExited -= SignalCompletion;
    }

    // Verifies the store as a full backup does.
    private Task VerifyStoreAsync(SimulatedNode node)
    {
        using StoreBackup checkpoint = MachineOf(node).Store.BeginBackup();
        try
        {
            if (checkpoint.FindDefects(progress: null).Count > 0)
                OnDamageFound(node);
        }
        catch (StorageFailedException) when (node.Disk.IsOff)
        {
            // An injected power failure has ended the process.
        }
        return Task.CompletedTask;
    }

    internal void OnDamageFound(SimulatedNode node)
    {
        MvccStore damagedStore = MachineOf(node).Store;
        OnDamageFound(node, () => MachineOf(node).Store != damagedStore);
    }
}
