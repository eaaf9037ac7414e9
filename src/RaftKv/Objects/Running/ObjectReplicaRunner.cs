using RaftKv.Diagnostics;
using RaftKv.Node.Telemetry;

namespace RaftKv.Objects;

/// <summary>
/// Drives a replica when the store changes, when a query waits, and once a second. Steps run one at a time on the member's read threads. Application
/// code therefore never blocks the store, the thread pool is not needed, and a simulation stays single-threaded.
/// </summary>
internal sealed class ObjectReplicaRunner<TState> : IObjectReplicaRunner, IDisposable
    where TState : class, new()
{
    /// <summary>The environment variable that lists objects to suspend. Operators use it when a command crashes the process.</summary>
    private const string SuspendEnvironmentVariable = "RAFTKV_SUSPEND_OBJECTS";

    private const int IdleTicksBeforeParking = 2;
    private const int OutOfMemoryRetryTicks = 30;

    // How long a query waits for the state's lock on the caller's thread before it is queued.
    private static readonly TimeSpan InlineQueryLockTimeout = TimeSpan.FromMilliseconds(1);

    private readonly ObjectHostServices _host;
    private readonly ObjectReplicaScheduler _scheduler;
    private readonly ObjectKeyLayout _keyLayout;
    private readonly ObjectCodec<TState> _codec;
    private readonly StoredObjectReader _reader;
    private readonly ThrottledBackgroundJob _deleteDeclarationJob;
    private readonly string _name;
    private readonly Action _stepAction;
    private readonly Lock _lock = new();

    // The queued queries. None stays beyond its deadline.
    private readonly List<PendingObjectCall<TState>> _pendingQueries = [];
    private volatile TaskCompletionSource _nextChangeSignal;
    private bool _isStoreOpen;
    private bool _isStepScheduledOrRunning;
    private bool _hasWork;
    private bool _isSenderStarted;
    private volatile RaftKvException? _closeReason;
    private volatile RaftKvException? _fault;

    // The store's restart count at the fault. A state transfer replaces the store and may remove the cause, so it clears the fault.
    private long _storeGenerationAtFault;

    // The store's position at the last load attempt, used to decide whether a retry can succeed.
    private (long Revision, (long, long, long) RecoveryKeyRevisions, long Tick) _lastLoadAttempt;
    private long _lastRetryCheckTick;
    private volatile ObjectSnapshotHeader? _storedSnapshotHeader;

    private long _currentTick;
    private long _lastBusyTick;

    // The tick at which a parked replica has work again; 0 while it is not parked.
    private long _parkedUntilTick;

    public ObjectReplicaRunner(ObjectReplicaScheduler scheduler, ObjectKeyLayout keyLayout, ObjectCodec<TState> codec)
    {
        (_scheduler, _host, _keyLayout, _codec, _name, _stepAction) =
            (scheduler, scheduler.HostServices, keyLayout, codec, keyLayout.ObjectName, RunStep);
        _reader = new StoredObjectReader(_host.Reader, keyLayout);
        _nextChangeSignal = new TaskCompletionSource(_host.WaiterTaskOptions);
        _deleteDeclarationJob = new ThrottledBackgroundJob(_host, _name, "delete this replica's declaration", TimeSpan.Zero);
        Replica = new ObjectReplica<TState>(scheduler, keyLayout, codec, Wake);
        scheduler.Add(this);
        _ = WakeWhenStoreOpensAsync();
    }

    public string Name => _name;

    public long Id => Replica.Roster.ReplicaId;

    public int? SupportedStateVersionMax => Fault is null || Replica.IsStalled ? Replica.Roster.SupportedStateVersionMax : null;

    public ObjectCommandSender<TState> Sender => Replica.Sender;

    public ObjectReplica<TState> Replica { get; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Fault"/>
    public RaftKvException? Fault => Volatile.Read(ref _storeGenerationAtFault) == _host.RevisionSignal.StoreGeneration ? _fault : null;

    /// <summary>Completes when the state may have changed, or the replica has stopped.</summary>
    public Task NextChangeTask => _nextChangeSignal.Task;

    /// <summary>
    /// Runs a serializable query immediately if the state is available. Otherwise queues the query until the replica reaches its revision.
    /// </summary>
    public void RunOrQueueQuery(PendingObjectCall<TState> query)
    {
        bool isServing = _closeReason is null && _fault is null && _host.Node.Status is { StopReason: null, IsRebuilding: false };
        if (query.Revision == 0 && isServing && Replica.TryQuery(query, InlineQueryLockTimeout))
            return;
        if (query.StartedAt == 0)
            query.StartedAt = _host.Node.Time.GetTimestamp();
        EnqueueQuery(query);
    }

    public void Dispose()
    {
        bool needsSnapshot = Fault is null && Replica.MaySnapshot && Replica.SnapshotManager.HasCommandsSinceSnapshot;
        if (!TryClose(new RaftKvException($"The object '{_name}' was closed.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped }))
            return;
        new ThrottledBackgroundJob(_host, _name, "delete this replica's declaration", TimeSpan.Zero).Start(Replica.Roster.DeleteOwnDeclarationAsync);
        // The function must not capture this replica, or it would keep the state in memory.
        (ObjectReplicaScheduler scheduler, ObjectKeyLayout keyLayout, ObjectCodec<TState> codec) = (_scheduler, _keyLayout, _codec);
        if (needsSnapshot)
        {
            scheduler.OnObjectDisposed(
                _name, token =>
                    SnapshotBeforeStopAsync(
                        scheduler.HostServices, keyLayout, () => new ObjectReplicaRunner<TState>(scheduler, keyLayout, codec), token));
        }
    }

    // Runs on the timer's thread, so that calls time out even while an Apply hangs.
    public void Tick(long tick)
    {
        Volatile.Write(ref _currentTick, tick);
        if (tick < Volatile.Read(ref _parkedUntilTick) && !Sender.HasPendingCalls && !Replica.Roster.MustProbeMembers)
            return;
        Replica.WarnIfCommandHangs();
        Sender.FailTimedOutCalls(TimeoutError);
        FailQueries(null, query => _host.Node.Time.GetElapsedTime(query.StartedAt) > _host.RequestTimeout);
        Wake();
    }

    public Task SnapshotBeforeStopAsync(CancellationToken cancellationToken) => _closeReason is null && Fault is null && Replica.MaySnapshot
        ? SnapshotBeforeStopAsync(_host, _keyLayout, () => this, cancellationToken)
        : Task.CompletedTask;

    public Task DrainAsync(CancellationToken cancellationToken) => Sender.DrainAsync(cancellationToken);

    public ObjectFacts Describe() => Replica.Describe(_storedSnapshotHeader) with { Fault = Fault?.Message };

    public string GetCommandName(ReadOnlySpan<byte> command) => _codec.GetCommandName(command);

    public Task<SerializedState> ReadStateAsJsonAsync(CancellationToken cancellationToken)
    {
        PendingObjectCall<TState, SerializedState> call = new(
            null, (_, state) => SerializedState.Write(json => _codec.WriteJson(state, json)), _host.WaiterTaskOptions)
        {
            Revision = Math.Max(1, _host.RevisionSignal.Revision),
        };
        call.RegisterCancellation(cancellationToken);
        RunOrQueueQuery(call);
        return call.Task;
    }

    private static async Task SnapshotBeforeStopAsync(
        ObjectHostServices host, ObjectKeyLayout keyLayout, Func<ObjectReplicaRunner<TState>> openRunner, CancellationToken token)
    {
        TraceSuppressor.Suppress();
        try
        {
            if (host.Node is { Leader: not null, Status.StopReason: null } && new StoredObjectReader(host.Reader, keyLayout).HasCommandsToReplay())
                await openRunner().Replica.SnapshotManager.SnapshotAllCommandsAsync(token).InPlace();
        }
        catch (Exception failure)
        {
            // No failure of the object or its serializer may keep the store from closing.
            ObjectLogMessages.Warned(
                host.Logger, $"The object '{keyLayout.ObjectName}' stored no snapshot before it stopped, so its commands are kept and will be "
                + "replayed at the next start.", failure);
        }
    }

    private void EnqueueQuery(PendingObjectCall<TState> query)
    {
        lock (_lock)
            _pendingQueries.Add(query);
        if (_closeReason is { } reason)
            FailQueries(reason, static _ => true);
        Wake();
    }

    private async Task WakeWhenStoreOpensAsync()
    {
        TraceSuppressor.Suppress();
        try
        {
            await _host.WaitUntilOpenAsync().InPlace();
            lock (_lock)
                _isStoreOpen = true;
            Wake();
        }
        catch (Exception closeReason)
        {
            OnStoreClosed(closeReason);
        }
    }

    public void Wake()
    {
        if (_host.RevisionSignal.CloseReason is { } closeReason)
            OnStoreClosed(closeReason);
        lock (_lock)
        {
            _hasWork = true;
            if (_isStepScheduledOrRunning || !_isStoreOpen || _closeReason is not null)
                return;
            (_isStepScheduledOrRunning, _hasWork) = (true, false);
        }
        _host.Node.ContinueRead(_stepAction);
    }

    // Each step is queued separately, so that other reads are not starved.
    private void RunStep()
    {
        bool needsAnotherStep = false;
        try
        {
            if (Interlocked.Exchange(ref _parkedUntilTick, 0) != 0)
                Replica.AdvanceAppliedRevision(_scheduler.Unpark(this));
            if (Fault is { } fault && !IsRetryDue(fault))
                FailQueries(fault, static _ => true);
            else if (_closeReason is null)
                needsAnotherStep = ApplyChangesAndServeQueries();
        }
        catch (RaftKvException storeReadError)
        {
            // The store is being rebuilt or has stopped. The next change or tick retries.
            FailQueries(storeReadError, static _ => true);
        }
        catch (Exception fatalError)
        {
            EnterFaultedState(fatalError);
        }
        lock (_lock)
        {
            _isStepScheduledOrRunning = false;
            needsAnotherStep |= _hasWork;
        }
        if (_closeReason is { } reason)
            FailDelegatedSnapshots(reason);
        if (needsAnotherStep)
            Wake();
    }

    private bool ApplyChangesAndServeQueries()
    {
        _fault = Fault;
        Volatile.Write(ref _storeGenerationAtFault, _host.RevisionSignal.StoreGeneration);
        if (_fault is { } fault && IsOutOfMemoryRetryDue(fault))
            Replica.RetryStalledCommand();
        if (!Replica.IsLoaded && !Replica.IsStalled)
        {
            _lastLoadAttempt = (_host.RevisionSignal.Revision, _reader.ReadRecoveryKeyRevisions(), Volatile.Read(ref _currentTick));
            _storedSnapshotHeader = _reader.ReadSnapshotHeader();
            if (Environment.GetEnvironmentVariable(SuspendEnvironmentVariable)?.Split(',').Contains(_name) == true)
                throw new NotSupportedException($"The object is suspended by {SuspendEnvironmentVariable}. Restart without that variable to run it.");
        }
        bool hasChanged = Replica.ApplyStoreChanges();
        if (!Replica.IsLoaded)
        {
            // Pause sending. A stalled replica resumes from a later snapshot, and would lose the results of new commands.
            _isSenderStarted = false;
            Sender.PauseSending();
            FailQueries(_fault, _ => _fault is not null);
            return false;
        }
        // Resume the sender before clearing the fault. Otherwise a caller could see no fault and still be rejected with it.
        if (_fault is not null)
            Sender.AcceptCallsAgain();
        _fault = null;
        if (hasChanged)
            NotifyChange();
        Replica.StartDueWork();
        StartOrPauseSender();
        long servedRevision = Replica.UpgradeCoordinator.IsReadyToServe ? Replica.AppliedRevision : 0;
        List<PendingObjectCall<TState>> readyQueries = TakeQueries(
            query => query.Revision <= servedRevision && !Replica.MustWaitForRecordedOutcome(query));
        foreach (PendingObjectCall<TState> query in readyQueries)
        {
            if (!query.IsCompleted && !Replica.TryQuery(query, Timeout.InfiniteTimeSpan))
                EnqueueQuery(query);
        }
        ParkIfIdle(isBusy: hasChanged || readyQueries.Count > 0);
        return Replica.AppliedRevision < _host.RevisionSignal.Revision;
    }

    private void StartOrPauseSender()
    {
        if (!_isSenderStarted && Replica.UpgradeCoordinator.IsReadyToServe)
        {
            _isSenderStarted = true;
            Sender.StartSending();
        }
        else if (_isSenderStarted && !Replica.UpgradeCoordinator.IsReadyToServe)
        {
            // The replica started while the store rejected writes, and confirms its replay only now.
            _isSenderStarted = false;
            Sender.PauseSending();
        }
        if (_closeReason is { } reason)
            Sender.Stop(reason);
    }

    private void ParkIfIdle(bool isBusy)
    {
        long tick = Volatile.Read(ref _currentTick);
        if (isBusy || Sender.HasPendingCalls || _lastBusyTick == 0)
            _lastBusyTick = tick;
        if (tick - _lastBusyTick < IdleTicksBeforeParking || Replica.AppliedRevision < _host.RevisionSignal.Revision)
            return;
        long ticksUntilWorkDue = (long)Math.Min(Replica.TimeUntilWorkDue.TotalSeconds, int.MaxValue);
        lock (_lock)
        {
            if (ticksUntilWorkDue < IdleTicksBeforeParking || _pendingQueries.Count > 0 || _hasWork)
                return;
        }
        Volatile.Write(ref _parkedUntilTick, tick + ticksUntilWorkDue);
        _scheduler.ParkUntilOwnKeysChange(this, Replica.AppliedRevision, Replica.StoreGenerationAtLoad);
    }

    // A snapshot, a skipped command, repaired keys or freed memory can resolve a fault. Checks for that at most once a second.
    private bool IsRetryDue(RaftKvException fault)
    {
        long tick = Volatile.Read(ref _currentTick);
        if (Interlocked.Exchange(ref _lastRetryCheckTick, tick) == tick)
            return false;
        return Replica.IsStalled || IsOutOfMemoryRetryDue(fault)
            || (_lastLoadAttempt.Revision != _host.RevisionSignal.Revision
                && (fault.InnerException is InvalidDataException { InnerException: null }
                    || _lastLoadAttempt.RecoveryKeyRevisions != _reader.ReadRecoveryKeyRevisions()));
    }

    private bool IsOutOfMemoryRetryDue(RaftKvException fault) =>
        fault.GetBaseException() is OutOfMemoryException && Volatile.Read(ref _currentTick) - _lastLoadAttempt.Tick >= OutOfMemoryRetryTicks;

    private void EnterFaultedState(Exception cause)
    {
        string message = $"The object '{_name}' has stopped on this replica; the store still runs. {cause.Message}";
        bool isNewFault = _fault?.Message != message;
        ObjectFaultRegistry.Add(cause, () => Fault is not null && _closeReason is null);
        RaftKvException fault = _fault = new RaftKvException(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Faulted };
        _isSenderStarted = false;
        Replica.Unload();
        FailPendingCalls(fault);
        FailDelegatedSnapshots(fault);
        // A stalled replica keeps its declaration. The declaration requests a snapshot, and blocks further commands that the replica cannot read.
        if (!Replica.IsStalled && _deleteDeclarationJob.CanStart)
            _deleteDeclarationJob.Start(Replica.Roster.DeleteOwnDeclarationAsync);
        if (isNewFault)
            ObjectLogMessages.Stopped(_host.Logger, message, cause);
    }

    private void OnStoreClosed(Exception reason) => TryClose(reason as RaftKvException
        ?? new RaftKvException("The store was closed.", WriteOutcome.NotApplied, null, reason) { Error = RaftKvError.Stopped });

    private bool TryClose(RaftKvException reason)
    {
        if (Interlocked.CompareExchange(ref _closeReason, reason, null) is not null)
            return false;
        _scheduler.Remove(this);
        FailPendingCalls(reason);
        FailDelegatedSnapshots(reason);
        return true;
    }

    private void FailDelegatedSnapshots(RaftKvException reason) =>
        Replica.SnapshotManager.CompleteDelegatedCalls(ObjectCommandSender<TState>.CopyError(reason, WriteOutcome.Unknown));

    private void FailPendingCalls(RaftKvException reason)
    {
        Sender.Stop(reason);
        FailQueries(reason, static _ => true);
        NotifyChange();
    }

    private RaftKvException TimeoutError() => _host.Node.Status.StopReason is { } stopReason
        ? ObjectCommandSender<TState>.CopyError(stopReason, WriteOutcome.NotApplied)
        : new RaftKvException($"The deadline passed while the object '{_name}' waited for a leader or for earlier commands.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };

    private void FailQueries(RaftKvException? reason, Predicate<PendingObjectCall<TState>> predicate)
    {
        foreach (PendingObjectCall<TState> query in TakeQueries(predicate))
            query.CompleteWith(reason is null ? TimeoutError() : ObjectCommandSender<TState>.CopyError(reason, WriteOutcome.NotApplied));
    }

    private List<PendingObjectCall<TState>> TakeQueries(Predicate<PendingObjectCall<TState>> predicate)
    {
        List<PendingObjectCall<TState>> takenQueries = [];
        lock (_lock)
        {
            int keptCount = 0;
            for (int i = 0; i < _pendingQueries.Count; i++)
            {
                if (predicate(_pendingQueries[i]))
                    takenQueries.Add(_pendingQueries[i]);
                else
                    _pendingQueries[keptCount++] = _pendingQueries[i];
            }
            _pendingQueries.RemoveRange(keptCount, _pendingQueries.Count - keptCount);
        }
        return takenQueries;
    }

    private void NotifyChange() => Interlocked.Exchange(ref _nextChangeSignal, new TaskCompletionSource(_host.WaiterTaskOptions)).SetResult();
}
