using System.Globalization;
using System.Runtime.ExceptionServices;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A workload for the key-value store's public API: puts, deletes, transactions, counters, fenced locks, all kinds of reads, compactions and watches.
/// Every call and response is recorded in a history, which is checked at the end.
/// </summary>
public sealed class KeyValueWorkload : Workload
{
    private const string AccountPrefix = "bank/";
    private const string AccountRangeEnd = "bank0";
    private const string CounterPrefix = "count/";
    private const string LockPrefix = "lock/";
    private const string FencedKeyPrefix = "fenced/";
    private const long RetryMicros = 100_000;
    private const long LockStepDelayMicrosMax = 40_000;
    private const int FencedWritesPerLock = 3;
    private const long PollMicros = 150_000;

    // A checkpoint about every dozen writes lets crashes interrupt them. Without a reserve, pages are reused sooner, which exposes bugs in their
    // reuse.
    private static readonly MvccOptions StoreOptions = new()
    {
        PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0,
    };

    // Every second member treats its store as larger than memory, so that members hold the same data in different files.
    private static readonly MvccOptions LargeStoreOptions = new()
    {
        PageSizeBytes = 1024, CacheBytes = 1 << 20, CheckpointBytes = 2048, ReserveBytes = 0, SettledBytesMax = 0,
    };

    private readonly SortedDictionary<NodeId, (IRaftNode Requests, KeyValueStore Store)> _stores = [];
    private readonly SortedDictionary<string, string?> _lastSeenValues = new(StringComparer.Ordinal);
    private readonly List<StoreWatcher> _watchers = [];
    private readonly List<LongLivedRead> _views = [];
    private readonly Dictionary<string, ILockHolder> _lockHolders = [];
    private readonly SplittableRandom _random = new(0x7761746368);
    private long _lastRevision = 1;
    private long _requestedCompactRevision;
    private BackupWorkload? _backups;
    private Task? _finishTask;

    /// <inheritdoc/>
    public override bool IsUndecided { get; protected set; }

    /// <summary>Everything that clients and watches saw.</summary>
    public History History { get; } = new();

    /// <inheritdoc/>
    protected override int FormatMax => SimulatedBuilds.KeyValueFormatMax;

    internal override bool ChecksProgress => true;

    internal override bool IsFinishing => _finishTask is { IsCompleted: false };

    internal IApplicationWorkload? Application { get; set; }

    private bool HasHistoryBound => StoreFeatures.HasFlag(StoreFeatures.BoundedHistory);

    // Near its quota, a store may drop all of a history that has the default bound. One value that fills it is also most of a small bound.
    private bool HasQuota => Application?.StoreBytesMax > 0;

    private WriteOutcomeWorkload OutcomeWorkload => field ??= new WriteOutcomeWorkload(this);

    private ErasureWorkload ErasureWorkload => field ??= new ErasureWorkload(this);

    // The newest revision that a client has asked to compact, or that an erasure has compacted.
    private long CompactRevisionMax => Math.Max(_requestedCompactRevision, ErasureWorkload.ErasedRevision);

    /// <inheritdoc/>
    public override IStateMachine Open(NodeId member, IStorageDirectory directory) =>
        new KeyValueStateMachine(directory, member.Value % 2 == 0 ? LargeStoreOptions : StoreOptions, wakesWatchesInline: true)
        {
            SessionsMax = StoreFeatureSetup.SessionsMax(StoreFeatures),
            CleanupStepsPerRound = member.Value % 3 == 0 ? 64 : 4,
        };

    /// <inheritdoc/>
    public override void Close(NodeId member, IStateMachine machine)
    {
        ArgumentNullException.ThrowIfNull(machine);
        foreach (LongLivedRead view in _views.Where(view => view.Member == member))
            view.Dispose();
        _views.RemoveAll(view => view.Member == member);
        _backups?.Close(member);
        if (_stores.Remove(member, out (IRaftNode, KeyValueStore Store) open))
            _ = open.Store.DisposeAsync().AsTask();

        // Dispose of the state machine directly, because the store would wait for readers of the dead process.
        ((KeyValueStateMachine)machine).Dispose();
    }

    /// <inheritdoc/>
    public override IEnumerable<string> Prologue(int members) => StoreActionGenerator.InitialActions(members);

    /// <inheritdoc/>
    public override string Draw(SplittableRandom random, int members, long number)
    {
        ArgumentNullException.ThrowIfNull(random);
        return StoreActionGenerator.GenerateAction(random, members, number);
    }

    /// <inheritdoc/>
    public override Task ActAsync(string client, SimulatedNode node, string words, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(words);
        ArgumentNullException.ThrowIfNull(random);
        return words.Split(' ') switch
        {
            ["watch", var pause] => AddWatcher(client, pause).WatchForeverAsync(node),
            ["backup", .. var step] => BackupAsync(step, node, random),
            ["app", .. var step] when Application is not null => Application.ActAsync(step, node, random),
            ["open"] => OpenAccountsAsync(client, node),
            ["outcome", var kind, var number] => OutcomeWorkload.ActAsync(client, node, kind, ParseLong(number), random),
            ["put", var key, var value] => CallAsync(client, node, $"put {key} {value}"),
            ["del", var key] => CallAsync(client, node, $"del {key}"),
            ["get", var key] => CallAsync(client, node, $"get {key}"),
            ["stale", var key] => CallAsync(client, node, $"stale get {key}"),
            ["look", var key] => CallAsync(client, node, $"txn {LastSeenValueCondition(key)} ? get {key} : get pair/{key} ; get {key}"),
            ["audit"] => CallAsync(client, node, $"{(random.Chance(0.3) ? "stale " : "")}range {AccountPrefix} {AccountRangeEnd}"),
            ["past", var revisionsBack] => CallAsync(client, node, $"@{PastRevision(revisionsBack)} range a z"),
            ["swap", var key, var value] => CallAsync(client, node, $"txn {LastSeenValueCondition(key)} ? put {key} {value} : get {key}"),
            ["both", var key, var value] => CallAsync(
                client, node, $"txn {LastSeenValueCondition(key)} ? get {key} ; put {key} {value} ; put pair/{key} {value} : del pair/{key}"),
            ["transfer", var from, var to, var amount] => TransferFundsAsync(client, node, from, to, ParseLong(amount)),
            ["count", var counter] => IncrementCounterAsync(client, node, counter),
            ["lease", var id, var millis] => new LeaseHolder(this, ParseLong(id), ParseLong(millis)).GrantAndRenewAsync(node, random),
            ["expire", var name, var millis] => new ExpiringKeyClient(this, name, ParseLong(millis)).PutAsync(node, random),
            ["mutex", var name, var id, var millis] =>
                new LeaseLockClient(this, name, ParseLong(id), ParseLong(millis)).AcquireAndReleaseAsync(node, random),
            ["handle", var name, var millis] => LockHandleClient.ContendAsync(
                this, name, [node, NextMember(node), NextMember(NextMember(node))], ParseLong(millis), random),
            ["lock", var name, var token] => LockAsync(client, node, name, token, random),
            ["compact", var revisionsBack] => CompactAsync(node, PastRevision(revisionsBack)),
            ["secret", var marker, var padding] => ErasureWorkload.WriteSecretAsync(client, node, marker, ParseLong(padding)),
            ["erase"] => ErasureWorkload.EraseAsync(node),
            // The condition never holds, so the log grows and the store does not.
            ["bulk", var bytes] => CallAsync(client, node, $"txn bulk=set ? put bulk {IncompressibleText(random, ParseLong(bytes))} :"),
            ["verify"] => VerifyAsync(node),
            ["hold", var millis] => KeepViewOpenAsync(node, NowMicros + (1000 * ParseLong(millis))),
            _ => throw new FormatException($"'{words}' is not a valid client action."),
        };
    }

    /// <inheritdoc/>
    public override async Task<bool> ProbeAsync(SimulatedNode node)
    {
        ArgumentNullException.ThrowIfNull(node);
        string client = FormattableString.Invariant($"p{node.Id}");
        string put = FormattableString.Invariant($"put probe {client}.{NowMicros}");
        return await CallAsync(client, node, put).ConfigureAwait(false) is not null
            && await CallAsync(client, node, "get probe").ConfigureAwait(false) is not null;
    }

    /// <inheritdoc/>
    public override Task WriteAsync(SimulatedNode node) => CallAsync("wake", node, FormattableString.Invariant($"put probe wake.{NowMicros}"));

    /// <inheritdoc/>
    public override bool IsSettled()
    {
        if (_finishTask is null && Application is not null)
            FailRunOnError(_finishTask = Application.FinishAsync());
        if (_finishTask is { IsCompletedSuccessfully: false })
            return false;
        long revision = Nodes.Where(node => node.IsWorking).Max(node => Machine(node).Store.Revision);
        WaitingFor = !ErasureWorkload.IsSettled() ? "an erasure"
            : _watchers.Find(watcher => watcher.NextRevision != revision + 1) is { } laggingWatcher
                ? $"a watch that expects revision {laggingWatcher.NextRevision}"
            : !HaveLeasesExpired() ? "leases to expire"
            : _backups?.IsFullySaved() == false ? "a backup"
            : !TrustedMembers().All(node => StoreFeatureSetup.IsHistoryBounded(Machine(node).Store, StoreFeatures)) ? "a compaction"
            : null;
        return WaitingFor is null;
    }

    /// <inheritdoc/>
    public override string Fingerprint(SimulatedNode node)
    {
        using MvccReadTransaction snapshot = Machine(node).Store.BeginRead();
        snapshot.TryHash(0, out uint hash);
        return string.Create(CultureInfo.InvariantCulture, $"{snapshot.Revision}:{hash:X8}");
    }

    /// <inheritdoc/>
    public override IReadOnlyList<string> Judge()
    {
        List<string> violations = [.. ErasureWorkload.FindViolations()];
        foreach (SimulatedNode node in Nodes.Where(node => node.IsWorking && !IsDamaged(node)))
        {
            Record(CaptureState(node));
            violations.AddRange([.. FindLeftoverKeys(node, LeaseLockClient.Prefix), .. FindLeftoverKeys(node, ExpiringKeyClient.Prefix)]);
            violations.AddRange(OutcomeWorkload.FindViolations(Machine(node).Store));
            if (!HasEverDiverged && !HasQuota)
                violations.AddRange(StoreFeatureSetup.CheckHistory(Machine(node).Store, CompactRevisionMax));
            violations.AddRange(Machine(node).Store.Check().Defects.Select(defect => $"member {node.Id}: {defect}"));
        }
        const long Total = StoreActionGenerator.AccountCount * StoreActionGenerator.OpeningBalance;
        IHistoryChecker[] extraCheckers =
            [new TransferSum(AccountPrefix, Total), new CounterTotal(CounterPrefix), new LockSafety(LockPrefix, FencedKeyPrefix)];
        IReadOnlyList<IHistoryChecker> standardCheckers = HistoryCheckers.All;
        IReadOnlyList<string> historyViolations = HistoryCheckers.Check(History, [.. standardCheckers, .. extraCheckers]);
        IsUndecided = standardCheckers.OfType<LinearizableCalls>().Any(calls => calls.Undecided > 0);
        if (violations.Count + historyViolations.Count == 0)
            _backups?.Verify();
        return [.. violations, .. historyViolations];
    }

    /// <inheritdoc/>
    public override void Check(SimulatedNode node)
    {
        // The leader serves the leases and saves the backups. Any member can become the leader, so each needs an open store.
        if (node is { IsWorking: true })
            _ = Store(node);
        _backups?.UpdateObjectIntegrity();
    }

    internal override Scenario ExtendScenario(Scenario scenario) =>
        ErasureWorkload.AddErasureSteps(
            ExpiringKeyClient.AddExpirySteps(WriteOutcomeStepGenerator.AddOutcomeSteps(BackupWorkload.AddBackupSteps(scenario))));

    internal override void Poll(string? fault) => Application?.Poll(fault);

    // Disposing of the store would do the same, but would also close the state machine while the simulated member still runs.
    internal override async Task DrainAsync(SimulatedNode node)
    {
        KeyValueStore store = Store(node);
        TimeSpan timeout = TimeSpan.FromSeconds(1);
        await (Application?.StopAsync(node) ?? Task.CompletedTask).ConfigureAwait(false);
        await Task.WhenAll(store.SnapshotObjectsAsync(), ((Leases.StoreLeases)store.Leases).SaveDeadlinesAsync(timeout))
            .ConfigureAwait(false);
        await (store.Backups?.SaveFinalBackupAsync(timeout) ?? Task.CompletedTask).ConfigureAwait(false);
    }

    internal void Record(Func<long, HistoryEvent> createEvent) => History.Add(createEvent(NowMicros));

    internal Task PauseAsync(long micros) => DelayAsync(micros);

    internal long Now => NowMicros;

    /// <summary>The length of a second on the fastest member's clock, in real seconds.</summary>
    internal double FastestClockScale => Nodes.Min(node => node.Conditions.TickMicros) / (double)TickMicros;

    /// <summary>Whether every member's state is trusted.</summary>
    internal bool AreAllMembersTrusted => Nodes.All(node => CreateTrustTracker(node).IsTrusted);

    /// <summary>Whether no running member has damaged files.</summary>
    internal bool AreAllMembersReadable => !Nodes.Any(node => node.IsWorking && IsDamaged(node));

    /// <summary>Returns the working members whose state is trusted.</summary>
    internal IEnumerable<SimulatedNode> TrustedMembers() =>
        Nodes.Where(node => node.IsWorking && !IsDamaged(node) && CreateTrustTracker(node).IsTrusted);

    /// <summary>Records that a client has acquired a lock, and checks mutual exclusion and the order of fencing tokens.</summary>
    internal void RecordLockAcquired(string name, ILockHolder holder)
    {
        if (_lockHolders.TryGetValue(name, out ILockHolder? previous))
        {
            if (previous.HoldsLock)
            {
                throw new SimulationException(
                    $"Lock {name} has two holders: the previous holder, with token {previous.FencingToken}, may still consider the lock held.");
            }
            if (holder.FencingToken <= previous.FencingToken)
            {
                throw new SimulationException(
                    $"Fencing tokens of lock {name} must increase, but token {holder.FencingToken} follows token {previous.FencingToken}.");
            }
        }
        _lockHolders[name] = holder;
    }

    internal long Draw(long max) => 1 + _random.Next(max);

    /// <summary>Returns the next member, wrapping around.</summary>
    internal SimulatedNode NextMember(SimulatedNode node) => Nodes[(int)(node.Id.Value % Nodes.Count)];

    /// <summary>Returns the store of a member's current process, and opens it if necessary.</summary>
    internal KeyValueStore Store(SimulatedNode node)
    {
        if (_stores.TryGetValue(node.Id, out (IRaftNode Requests, KeyValueStore Store) cached) && cached.Requests == node.Requests)
            return cached.Store;
        KeyValueStore store = KeyValueStore.Over(
            node.Requests!, Machine(node), CreateStoreOptions(node, _backups?.Environment.Target.Keys.ForNextProcess()));
        StoreFeatureSetup.LimitResponses(Machine(node), StoreFeatures);
        _stores[node.Id] = (node.Requests!, store);
        return store;
    }

    // The small watch cache holds only some of the events that a watch has missed.
    private KeyValueStoreOptions CreateStoreOptions(SimulatedNode node, (string? Current, string? Previous)? keys) => new()
    {
        RequestTimeout = StoreFeatureSetup.RequestTimeout(StoreFeatures, SlowDiskTimeoutMicros),
        HistoryBytesMax = HasHistoryBound ? StoreFeatureSetup.HistoryBytesMax : null,
        WatchCacheBytes = 4096,
        StoreBytesMax = Application?.StoreBytesMax ?? 0,
        Backup = _backups?.Environment.CreateOptions(node),
        BackupEncryptionKey = keys?.Current,
        PreviousBackupEncryptionKey = keys?.Previous,
        TimeProvider = _backups?.Environment.CreateClock(node) ?? TimeProvider.System,
        LeaseTimeProvider = node.Requests!.Time,
    };

    private Task BackupAsync(string[] step, SimulatedNode node, SplittableRandom random)
    {
        if (step is ["on", var streamMode, .. var keys])
            _backups = new BackupWorkload(this, canSeek: streamMode == "seeks", keys.FirstOrDefault(), StoreFeatureSetup.SessionsMax(StoreFeatures));
        else
            _backups?.RunAction(step, node, Store(node), random);
        return Task.CompletedTask;
    }

    // The leader expires the leases, and any member can become the leader, so each needs an open store.
    private bool HaveLeasesExpired()
    {
        bool haveExpired = true;
        foreach (SimulatedNode node in Nodes.Where(node => node.IsWorking && !IsDamaged(node)))
        {
            _ = Store(node);
            haveExpired &= !LeaseHolder.HasAnyLease(Machine(node).Store);
        }
        return haveExpired;
    }

    private static KeyValueStateMachine Machine(SimulatedNode node) => (KeyValueStateMachine)node.Machine!;

    private static string IncompressibleText(SplittableRandom random, long length) =>
        string.Concat(Enumerable.Range(0, (int)length / 16).Select(_ => random.NextUInt64().ToString("x16", CultureInfo.InvariantCulture)));

    private static long ParseLong(string word) => long.Parse(word, CultureInfo.InvariantCulture);

    private static Func<long, HistoryEvent> CaptureState(SimulatedNode node)
    {
        using MvccReadTransaction snapshot = Machine(node).Store.BeginRead();
        snapshot.TryHash(0, out uint hash);
        Storage.Mvcc.RangeResult all = snapshot.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
        KeyValuePair<string, string>[] pairs =
        [
            .. all.Items.Select(pair => KeyValuePair.Create(Text(pair.Key), Text(pair.Value))).Where(
                pair => !LeaseLockClient.IsExcludedFromHistory(pair.Key)),
        ];
        long revision = snapshot.Revision;
        return at => new MemberState(at, FormattableString.Invariant($"n{node.Id}"), revision, hash, pairs);
    }

    // All leases have expired by now, so their keys must be gone.
    private static string[] FindLeftoverKeys(SimulatedNode node, string prefix)
    {
        using MvccReadTransaction snapshot = Machine(node).Store.BeginRead();
        KeyRange keys = KeyRange.Prefix(prefix);
        Storage.Mvcc.RangeResult leftover = snapshot.Range(new RangeQuery { Key = keys.Start, RangeEnd = keys.End!.Value });
        return [.. leftover.Items.Select(pair => $"member {node.Id}: {Text(pair.Key)} outlived its lease")];
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => System.Text.Encoding.UTF8.GetString(bytes.Span);

    private StoreWatcher AddWatcher(string name, string pauseMicros)
    {
        StoreWatcher watcher = new(name, this, ParseLong(pauseMicros));
        _watchers.Add(watcher);
        return watcher;
    }

    private long PastRevision(string revisions) => Math.Max(1, _lastRevision - ParseLong(revisions));

    private string LastSeenValueCondition(string key) => $"{key}={_lastSeenValues.GetValueOrDefault(key) ?? "-"}";

    // Makes a call and records it in the history. Returns null if there was no trusted response.
    internal async Task<StoreAnswer?> CallAsync(string client, SimulatedNode node, string text)
    {
        StoreCall call = StoreCall.Parse(text);
        if (!node.IsWorking)
            return null;
        ResponseTrustTracker trust = CreateTrustTracker(node);
        Record(at => new CallStarted(at, client, call));
        Task<StoreAnswer> request = StoreCalls.AskAsync(Store(node), call);
        // Many calls fail while members restart, so inspect the exception instead of rethrowing it.
        await WaitForTaskOrProcessExitAsync(request, node).ConfigureAwait(false);
        if (!request.IsCompletedSuccessfully)
        {
            if (request.Exception?.InnerException is RaftKvException { InnerException: StorageCorruptException } && node.IsWorking)
                OnDamageFound(node);
            bool mayHaveHappened = request.IsCompleted ? MayHaveHappened(request.Exception!.InnerException!, call, trust) : !call.IsReadOnly;
            Record(at => FailureEvent(at, mayHaveHappened));
            return null;
        }
        StoreAnswer response = await request.ConfigureAwait(false);
        trust.OnResponse();
        Record(at => trust.IsTrusted ? new CallAnswered(at, client, response) : FailureEvent(at, !call.IsReadOnly));
        if (!trust.IsTrusted)
            return null;
        RecordResponse(call, response);
        Cluster.FeatureExercised?.Invoke(ExercisedFeature.Keys);
        return response;

        HistoryEvent FailureEvent(long at, bool mayHaveHappened) =>
            mayHaveHappened && !trust.IsTrusted ? new CallMisled(at, client) : new CallFailed(at, client, mayHaveHappened);
    }

    // Waits for the task, or until the member's process is gone. In that case the task may never complete.
    internal static async Task WaitForTaskOrProcessExitAsync(Task request, SimulatedNode node)
    {
        TaskCompletionSource finished = new();
        void End() => finished.TrySetResult();
        node.ProcessExited += End;
        _ = request.ContinueWith(_ => End(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        await finished.Task.ConfigureAwait(false);
        node.ProcessExited -= End;
    }

    // Whether a failed call may have taken effect. An exception that the store must never throw fails the run.
    private bool MayHaveHappened(Exception error, StoreCall call, ResponseTrustTracker trust)
    {
        bool? mayHaveHappened = error switch
        {
            SimulationException => null,
            _ when !trust.IsTrusted => !call.IsReadOnly,
            RaftKvException storeError => storeError.Outcome != WriteOutcome.NotApplied && !call.IsReadOnly,
            CompactedException { DroppedKey: { } key } dropped when dropped.RequestedRevision == call.AtRevision
                && (key.StartsWith(Backups.BackupWorkloadActions.CacheKeyPrefix, StringComparison.Ordinal)
                    || key.StartsWith(Objects.ObjectKeyLayout.RootPrefix, StringComparison.Ordinal)) => false,
            CompactedException compacted when compacted.RequestedRevision == call.AtRevision
                && call.AtRevision < (HasHistoryBound || HasQuota ? compacted.CompactedRevision : CompactRevisionMax) => false,
            ObjectDisposedException => !call.IsReadOnly,
            _ => null,
        };
        if (mayHaveHappened is null)
            ExceptionDispatchInfo.Throw(error);
        return mayHaveHappened.Value;
    }

    private void RecordResponse(StoreCall call, StoreAnswer response)
    {
        _lastRevision = Math.Max(_lastRevision, response.Revision);
        if (call is { IsTransaction: false, IsLinearizable: true, Then: [{ Kind: StoreStepKind.Get } get] })
            _lastSeenValues[get.Key] = response.Results[0] == StoreAnswer.Value(null) ? null : response.Results[0];
        else if (call is { IsTransaction: false, Then: [{ Kind: StoreStepKind.Put } put] })
            _lastSeenValues[put.Key] = put.Text;
        else if (call is { Else: [{ Kind: StoreStepKind.Get } seen] } && !response.Succeeded)
            _lastSeenValues[seen.Key] = response.Results[0] == StoreAnswer.Value(null) ? null : response.Results[0];
    }

    private async Task OpenAccountsAsync(string client, SimulatedNode node)
    {
        string puts = string.Join(" ; ", Enumerable.Range(0, StoreActionGenerator.AccountCount)
            .Select(i => FormattableString.Invariant($"put {AccountPrefix}{i} {StoreActionGenerator.OpeningBalance}")));
        while (await CallAsync(client, node, $"txn {AccountPrefix}0=- ? {puts} :").ConfigureAwait(false) is null)
        {
            await DelayAsync(RetryMicros).ConfigureAwait(false);
            node = NextMember(node);
        }
    }

    private async Task TransferFundsAsync(string client, SimulatedNode node, string from, string to, long amount)
    {
        StoreAnswer? seen = await CallAsync(client, node, $"range {AccountPrefix} {AccountRangeEnd}").ConfigureAwait(false);
        if (seen is null || from == to)
            return;
        Dictionary<string, string> balances = new(StoreAnswer.Pairs(seen.Results[0]));
        if (balances.Count == 0 || ParseLong(balances[from]) < amount)
            return;
        string change = FormattableString.Invariant(
            $"put {from} {ParseLong(balances[from]) - amount} ; put {to} {ParseLong(balances[to]) + amount}");
        await CallAsync(client, node, $"txn {from}={balances[from]} {to}={balances[to]} ? {change} :").ConfigureAwait(false);
    }

    private async Task IncrementCounterAsync(string client, SimulatedNode node, string counter)
    {
        StoreAnswer? seen = await CallAsync(client, node, $"get {counter}").ConfigureAwait(false);
        if (seen is null)
            return;
        string before = seen.Results[0];
        long after = 1 + (before == StoreAnswer.Value(null) ? 0 : ParseLong(before));
        string increment = FormattableString.Invariant($"txn {counter}={before} ? put {counter} {after} :");
        await CallAsync(client, node, increment).ConfigureAwait(false);
    }

    // Acquires a lock, makes a few fenced writes, and releases it. If another client holds the lock, this breaks that hold instead. It also releases
    // after an unknown outcome, and sometimes abandons the lock.
    private async Task LockAsync(string client, SimulatedNode node, string name, string token, SplittableRandom random)
    {
        string key = LockPrefix + name;
        StoreAnswer? response = await CallAsync(client, node, $"txn {key}=- ? put {key} {token} : get {key}").ConfigureAwait(false);
        if (response is { Succeeded: false })
        {
            await DelayAsync(random.Next(LockStepDelayMicrosMax)).ConfigureAwait(false);
            token = response.Results[0];
        }
        else
        {
            for (int write = 1; response is { Succeeded: true } && write <= FencedWritesPerLock; write++)
            {
                await DelayAsync(random.Next(LockStepDelayMicrosMax)).ConfigureAwait(false);
                string put = FormattableString.Invariant($"put {FencedKeyPrefix}{name} {token}.{write}");
                response = await CallAsync(client, node, $"txn {key}={token} ? {put} : get {key}").ConfigureAwait(false);
            }
            if (random.Chance(0.2))
                return;
        }
        await CallAsync(client, node, $"txn {key}={token} ? del {key} :").ConfigureAwait(false);
    }

    // Verifies the store as a full backup does.
    private Task VerifyAsync(SimulatedNode node)
    {
        using StoreBackup checkpoint = Machine(node).Store.BeginBackup();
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

    private void OnDamageFound(SimulatedNode node)
    {
        MvccStore damaged = Machine(node).Store;
        OnDamageFound(node, () => Machine(node).Store != damaged);
    }

    // A reader's view must stay the same across writes, compactions and checkpoints.
    private async Task KeepViewOpenAsync(SimulatedNode node, long end)
    {
        LongLivedRead view = new(node, Machine(node).Store);
        _views.Add(view);
        try
        {
            for (view.VerifyUnchanged(); NowMicros < end && view.IsOpen; view.VerifyUnchanged())
                await DelayAsync(PollMicros).ConfigureAwait(false);
        }
        catch (StorageException error) when (IsDamaged(node) || node.Disk.IsOff || error is StorageFailedException)
        {
            // A read may fail because of injected damage, a power failure, or an earlier failed flush.
        }
        if (_views.Remove(view))
            view.Dispose();
    }

    internal async Task CompactAsync(SimulatedNode node, long revision)
    {
        _requestedCompactRevision = Math.Max(_requestedCompactRevision, revision);
        ResponseTrustTracker trust = CreateTrustTracker(node);
        try
        {
            await Store(node).CompactAsync(revision).ConfigureAwait(false);
        }
        catch (Exception error) when (!trust.IsTrusted && error is not SimulationException)
        {
            // A member whose state the simulator has corrupted may fail in any way.
        }
        catch (CompactedException)
        {
            // The revision was already compacted.
        }
        catch (RaftKvException)
        {
            // The compaction's outcome does not affect the checks.
        }
        catch (ObjectDisposedException)
        {
            // The member's store was closed meanwhile.
        }
    }
}
