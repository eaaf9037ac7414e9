using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Diagnostics;
using RaftKv.Erasure;
using RaftKv.Housekeeping;
using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Objects;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Creates the components behind a <see cref="KeyValueStore"/>, connects them to each other, and closes them.</summary>
[SuppressMessage("Design", "CA1001", Justification = "CloseAsync disposes the parts.")]
internal sealed class StoreComponents
{
    private readonly KeyValueStoreOptions _options;
    private readonly MaintenanceScheduler _maintenanceScheduler;
    private readonly SpaceAndAlarmGuard _spaceGuard;
    private readonly ErasureStarter _erasureStarter;
    private LocalFileEraser? _eraser;
    private StoreMetrics? _metrics;
    private readonly OptionalTimestamp _closeStartedAt = new();
    private volatile bool _isDraining;

    public StoreComponents(LazyRaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options)
    {
        (Node, Machine, _options) = (node, machine, options);
        Logger = StoreLogMessages.CreateLogger(options);
        Validator = new StoreRequestValidator(options.KeyBytesMax, options.RequestBytesMax, options.TransactionOperationsMax);
        Reader = new StoreReader(machine, node);
        Memory = options.DivideMemoryBudget();
        machine.ApplyOptions = CreateCommandApplyOptions();
        HistoryLimitPolicy historyLimitPolicy = new(
            node, Reader, options, () => node.ConcreteNode is { IsConfiguredInitialMember: true }, () => node.HasCreatedStoreWithDefaults);
        StoreSpaceMonitor spaceMonitor = new(node, machine, options.StoreBytesMax);
        _spaceGuard = new SpaceAndAlarmGuard(node, machine, spaceMonitor, historyLimitPolicy.CanDropHistoryForWrites);
        FormatActivationWaiter formats = new(node);
        TimeProvider? leaseClock = options.LeaseTimeProvider ?? (options.TimeProvider == TimeProvider.System ? null : options.TimeProvider);
        CustomLeaseClock = leaseClock is null || leaseClock == node.Time ? null : node.GuardTimers(leaseClock);
        LeaseManager leaseManager = new(node, machine, Reader, options.RequestBytesMax, CustomLeaseClock);
        LeaseRequestRouter leaseRouter = new(node, leaseManager, node.CallTimeout.Duration, machine.WaiterTaskOptions);
        ExpiredKeySweepGate sweepGate = new(node, Reader, leaseRouter);
        WriteGates gates = new(node, _spaceGuard, formats, sweepGate);
        Proposer = new StoreProposer(node, Validator, _spaceGuard, CreateWriteQueues(), formats, gates);
        Alarms = new StoreAlarms(node, machine, Proposer);
        HistoryMonitor = new HistorySizeMonitor(node, Reader, historyLimitPolicy, Logger);
        Records = new StoreRecords(Reader, Proposer);
        if (options.EnabledBackup is { } backupOptions)
            Backups = new BackupScheduler(node, machine, Reader, Records, new BackupSettings(options, backupOptions));
        node.CheckBeforeOpening = Backups is null ? null : Backups.CheckTargetAtStartAsync;
        FormerMemberCleaner = new FormerMemberRecordCleaner(node, Records);
        _maintenanceScheduler = new MaintenanceScheduler(node, machine, spaceMonitor, HistoryMonitor, Reader, options)
        {
            LimitCompactionRevision = Backups is null ? null : Backups.LimitCompactionRevision,
            OnTick = new StalledRestoreMonitor(node, machine.RestoreGate, Logger).Tick,
            OnLeaderTick = FormerMemberCleaner.MergeOldestRecordsIfNeeded,
        };
        Leases = new StoreLeaseService(node, Reader, Proposer, leaseManager, leaseRouter, sweepGate, CustomLeaseClock);
        machine.LeasesChanged += leaseManager.OnLeasesChanged;
        machine.KeysDetachedFromLeases += leaseManager.OnKeysDetached;
        SharedLeasePool leasePool = new(Leases, CustomLeaseClock ?? node.Time, node.DrawNumber) { Queues = Proposer.Queues };
        ExpiringWrites = new ExpiringWriteRunner(Validator, Proposer, leasePool);
        Watches = new WatchHub(Reader, machine.RevisionSignal, Memory, node.Time, machine.WaiterTaskOptions);
        (machine.RevisionSignal.OnStoreReplaced, machine.RevisionSignal.OnClosed) = (Watches.OnStoreReplaced, Watches.OnStoreClosed);
        machine.Compacting += Watches.CacheChangesBeforeCompaction;
        _maintenanceScheduler.OnWitnessTick = Watches.WakeAll;
        MemberFactsCollector factsCollector = new(node, machine, Reader, options, () => Status, AddDiagnosticFacts, () => BackupStatus);
        Diagnostics = new StoreDiagnostics(node, options.ClusterId, factsCollector);
        machine.Snapshots.OnDiskFull =
            new SnapshotSpaceMonitor(node, machine, Diagnostics.QueryOtherStoreBytesAsync, Logger).OnDiskFull;
        ObjectScheduler = new ObjectReplicaScheduler(CreateObjectHostServices());
        ObjectOperations = new ObjectOperations(ObjectScheduler);
        Operations = new StoreOperations(options.ClusterId, () => Status, () => node.Members, Alarms) { Zone = options.Zone };
        ErasureConditionWaiter erasureWaiter = new(node, machine.Erasure.ProgressSignal);
        _erasureStarter = new ErasureStarter(node, machine, Reader, Proposer, erasureWaiter, Backups, Logger);
        Erasure = new ErasureService(node, Reader, _erasureStarter, erasureWaiter, Backups, Diagnostics);
        if (node.IsOpen)
            SubscribeToErasures();
        node.ReceiveDatagrams(RouteDatagram);
        node.OnOpened = () =>
        {
            _metrics = new StoreMetrics(
                machine, Watches, Proposer.Queues.Reporter, () => Leases.ExpiredCount, () => BackupStatus, options, node.Status.NodeId);
            if (Backups is null && BackupStatus is { Failure: { } failure })
                BackupLog.SettingMissing(Logger, node.Status.NodeId, failure);
            StoreLogMessages.MemoryDivided(Logger, node.Status.NodeId, Memory);
            Leases.Start();
            SubscribeToErasures();
        };
        Completion = MonitorNodeAsync();
        // Observed here, so that a failure that nobody awaits raises no UnobservedTaskException.
        _ = Completion.ContinueWith(
            static task => task.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    public LazyRaftNode Node { get; }

    public KeyValueStateMachine Machine { get; }

    public StoreRequestValidator Validator { get; }

    public StoreReader Reader { get; }

    public StoreProposer Proposer { get; }

    public StoreMemory Memory { get; }

    public ILogger Logger { get; }

    public LockMetrics? LockMetrics => _metrics?.Locks;

    public StoreAlarms Alarms { get; }

    public HistorySizeMonitor HistoryMonitor { get; }

    public StoreRecords Records { get; }

    public BackupScheduler? Backups { get; }

    /// <inheritdoc cref="KeyValueStore.BackupStatus"/>
    public BackupStatus? BackupStatus => Backups?.Status ?? MissingBackupSettingDetector.FindStatus(Reader, _options);

    public StoreLeaseService Leases { get; }

    public ExpiringWriteRunner ExpiringWrites { get; }

    public WatchHub Watches { get; }

    public StoreDiagnostics Diagnostics { get; }

    public ObjectReplicaScheduler ObjectScheduler { get; }

    public ObjectOperations ObjectOperations { get; }

    public StoreOperations Operations { get; }

    public ErasureService Erasure { get; }

    public FormerMemberRecordCleaner FormerMemberCleaner { get; }

    /// <inheritdoc cref="KeyValueStore.Completion"/>
    public Task Completion { get; }

    /// <summary>Whether closing writes a checkpoint. A simulated member does not when it is closed after its process was killed.</summary>
    public bool WritesCheckpointOnClose { get; set; }

    /// <summary>The application's clock for leases, which a test may advance; null when leases use the member's clock.</summary>
    public TimeProvider? CustomLeaseClock { get; }

    /// <inheritdoc cref="KeyValueStore.Status"/>
    public KeyValueStoreStatus Status
    {
        get
        {
            RaftNodeStatus status = Node.Status;
            MvccStore? store = Machine.Store;
            return new KeyValueStoreStatus
            {
                NodeId = status.NodeId,
                Role = status.Raft.Role,
                Term = status.Raft.Term,
                Leader = Node.Leader,
                Committed = status.Raft.Commit,
                Applied = status.Applied,
                Revision = Machine.RevisionSignal.Revision,
                CompactedRevision = store?.CompactedRevision ?? 0,
                StoreBytes = store?.FileBytes ?? 0,
                StoreBytesUsed = store?.UsedBytes ?? 0,
                HistoryWarning = HistoryMonitor.Warning,
                WriteRefusal = _spaceGuard.RefusalReason,
                IsRebuilding = status.IsRebuilding,
                // The node's status can be one batch behind the store.
                NotReadyReason = status.NotReadyReason ?? Machine.RestoreGate.ClosedReason,
                WritesHaveOneCopy = status.WritesHaveOneCopy,
                Health = status.Health,
                Conflict = Node.ConcreteNode?.Conflict,
                Fault = status.StopReason,
                NodeStatus = status,
            };
        }
    }

    /// <inheritdoc cref="KeyValueStore.DropOldValuesAsync"/>
    public async ValueTask DropOldValuesAsync(ReadOnlyMemory<byte> keyPrefix, ReadOnlyMemory<byte> valuePrefix, CancellationToken cancellationToken)
    {
        Validator.CheckKey(keyPrefix);
        StoreCallDeadline deadline = Node.CallTimeout.StartDeadline();
        RecordChange ruleChange = TransientValueRuleRecords.CreateRecordChange(keyPrefix, valuePrefix);
        if (await Records.GetAsync(ruleChange.Name, serializable: false, cancellationToken).InPlace() is null)
            await deadline.WithDeadline(Records.ChangeAsync([ruleChange], cancellationToken), WriteOutcome.Unknown).InPlace();
    }

    /// <summary>Lets the objects finish their pending commands, and then store their snapshots. Each step has a time limit.</summary>
    public async Task SnapshotObjectsAsync()
    {
        await ObjectScheduler.DrainAsync(_options.StopTimeout / 2).InPlace();
        await ObjectScheduler.SnapshotBeforeStopAsync(_options.StopTimeout / 4).InPlace();
    }

    /// <inheritdoc cref="KeyValueStore.PrepareStopAsync"/>
    public Task PrepareStopAsync(TimeSpan gracePeriod)
    {
        Task handoverTask = Node.ConcreteNode?.PrepareStopAsync(gracePeriod) ?? Task.CompletedTask;
        _isDraining = true;
        return handoverTask;
    }

    /// <inheritdoc cref="KeyValueStore.DisposeAsync"/>
    public async Task CloseAsync()
    {
        _closeStartedAt.SetToNowIfUnset(_options.NodeTimeProvider);
        await Task.WhenAll(
            Proposer.Queues.DrainAsync(_options.StopTimeout / 2), SnapshotObjectsAsync(), Leases.SaveDeadlinesAsync(_options.StopTimeout / 4))
            .InPlace();
        await (Backups is null && !_isDraining ? Node.StopAsync(CloseMachineAsync) : FinishWorkAndStopAsync()).InPlace();
    }

    private WriteQueues CreateWriteQueues() => new(
        Node.CallTimeout, AdmissionQueue.WindowBytesMaxFor(Memory.NodeBytes), waitingBytesMax: Memory.BudgetBytes / 2,
        new OverloadReporter(Logger, Node.Time, () => $"Node {Node.Status.NodeId}", () => Node.ConcreteNode?.CountRefusedWrite()),
        () => Node.ConcreteNode?.AppliedBytes ?? 0, Node)
    {
        LargeWriteBytesMax = Memory.RequestBytes,
    };

    private CommandApplyOptions CreateCommandApplyOptions() => new()
    {
        HasCloseTimedOut = HasCloseTimedOut,
        // A response is in memory twice: as pairs, and encoded.
        ResponseBytesMax = Memory.AnswerBytes / 2,
        Journal = _options.EnabledBackup is null ? null : new MetadataChangeJournal(),
    };

    private ObjectHostServices CreateObjectHostServices() => new()
    {
        Node = Node,
        Reader = Reader,
        Proposer = Proposer,
        RevisionSignal = Machine.RevisionSignal,
        WaiterTaskOptions = Machine.WaiterTaskOptions,
        RequestTimeout = _options.RequestTimeout,
        Logger = Logger,
        KeepsOldValues = _options.EnabledBackup is not null,
        WaitUntilOpenAsync = Node.OpenOnDemandAsync,
        GetStoreBytesUsed = () => Machine.Store.UsedBytes,
        GetPendingErasureRevision = () => Machine.Metadata.ErasureRecord.PendingRequestRevision,
        QuotaBytes = StoreSpaceMonitor.QuotaOf(_options.StoreBytesMax),
        ReserveBytesBeyondQuota = _options.StoreBytesMax - StoreSpaceMonitor.QuotaOf(_options.StoreBytesMax),
        LimitHistoryAsync = LimitHistoryOfObjectsAsync,
    };

    private async Task LimitHistoryOfObjectsAsync(long usedBytes)
    {
        await DropOldValuesAsync(KeyRange.ToUtf8(ObjectKeyLayout.RootPrefix), ObjectValueEnvelope.TransientPrefix, CancellationToken.None).InPlace();
        if (HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes) is { } historyLimitRecord)
            await Records.ChangeAsync([historyLimitRecord]).InPlace();
    }

    // Called once the node is open, because its log does not exist before.
    private void SubscribeToErasures()
    {
        _eraser = new LocalFileEraser(Node, Machine, Machine.Erasure.LogEraser, Reader, Backups, _options);
        Machine.Erasure.Changed += WakeForErasure;
        WakeForErasure();
    }

    private void WakeForErasure()
    {
        if (Machine.Metadata.ErasureRecord.PendingRequestRevision > 0)
        {
            ObjectScheduler.WakeAll();
            Backups?.RequestImmediateBackup();
            _erasureStarter.StartIfPending();
        }
        _eraser!.StartIfPending();
    }

    private void RouteDatagram(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (DiagnosticsDatagram.IsDiagnosticsDatagram(datagram.Span))
            Diagnostics.DiagnosticsExchange.Receive(from, datagram);
        else if (ObjectVersionProber.IsProbeDatagram(datagram.Span))
            ObjectScheduler.VersionProber.Receive(from, datagram);
        else
            Leases.Receive(from, datagram);
    }

    private void AddDiagnosticFacts(MemberFacts facts)
    {
        (facts.Objects, facts.ObjectCount) = ObjectOperations.CollectReplicaFacts();
        facts.Leases = Diagnostics.GetHeldLeaseIds?.Invoke(MemberFactsCollector.ListedItemsMax) ?? [];
        if (Node.ConcreteNode?.GetDiskStatus() is { } diskStatus)
        {
            (facts.Flushes, facts.FlushMilliseconds) = (diskStatus.Flushes, diskStatus.MedianFlushTime.TotalMilliseconds);
            facts.IsShortOfSpace = diskStatus.IsShortOfSpace;
        }
    }

    private async Task MonitorNodeAsync()
    {
        RaftKvException? fault = await Node.Stopped.InPlace();
        Proposer.Queues.Stop();
        if (fault is null)
            return;
        Machine.RevisionSignal.Close(fault);
        Leases.Close(fault);
        throw fault;
    }

    // A stopping node refuses its own proposals. While other members drain, the leader must still expire keys and back up their writes.
    private async Task FinishWorkAndStopAsync()
    {
        try
        {
            await (Node.ConcreteNode?.WaitUntilMayCloseAsync() ?? Task.CompletedTask).InPlace();
            await (Backups?.SaveFinalBackupAsync(_options.StopTimeout / 2) ?? Task.CompletedTask).InPlace();
        }
        finally
        {
            await Node.StopAsync(CloseMachineAsync).InPlace();
        }
        Backups?.WarnIfUnsaved();
    }

    // Whether closing has exceeded the stop timeout. Never true before the node has stopped, because a caller may still be waiting for a result.
    private bool HasCloseTimedOut() =>
        _closeStartedAt.Elapsed(_options.NodeTimeProvider) >= _options.StopTimeout && Node.Status.StopReason is not null;

    private async ValueTask CloseMachineAsync()
    {
        Machine.RevisionSignal.Close(new ObjectDisposedException(nameof(KeyValueStore)));
        Leases.Dispose();
        _maintenanceScheduler.Dispose();
        _erasureStarter.Stop();
        _eraser?.Stop();
        Backups?.Dispose();
        _metrics?.Dispose();
        await Machine.StoreFile.ReaderGate.CloseAsync().InPlace();
        Machine.Close(writesCheckpoint: WritesCheckpointOnClose && Node.Status.StopReason is not { Error: not RaftKvError.Stopped });
    }
}
