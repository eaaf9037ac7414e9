using RaftKv.Diagnostics;
using RaftKv.Node.Telemetry;

namespace RaftKv.Objects;

/// <summary>
/// Drives a replica when the store changes, when a query waits, and once a second. Steps run one at a time on the member's read threads. Application
/// code therefore never blocks the store, the thread pool is not needed, and a simulation stays single-threaded.
/// </summary>
internal sealed class ObjectRunner<TState> : IObjectRunner, IDisposable
    where TState : class, new()
{
    /// <summary>The environment variable that lists objects to suspend. Operators use it when a command crashes the process.</summary>
    private const string SuspendVariable = "RAFTKV_SUSPEND_OBJECTS";

    private const int IdleTicksMin = 2;
    private const int MemoryRetryTicks = 30;

    // How long a query waits for the state's lock on the caller's thread before it is queued.
    private static readonly TimeSpan CallerLockTimeout = TimeSpan.FromMilliseconds(1);

    private readonly ObjectHost _host;
    private readonly ObjectHub _hub;
    private readonly ObjectKeys _keys;
    private readonly ObjectCodec<TState> _codec;
    private readonly ObjectReader _reader;
    private readonly BackgroundJob _withdrawJob;
    private readonly string _name;
    private readonly Action _step;
    private readonly Lock _lock = new();

    // The queued queries. None stays beyond its deadline.
    private readonly List<ObjectCall<TState>> _queries = [];
    private volatile TaskCompletionSource _change;
    private bool _isOpen;
    private bool _isRunning;
    private bool _hasWork;
    private bool _isSending;
    private volatile RaftKvException? _closeReason;
    private volatile RaftKvException? _fault;

    // The store's restart count at the fault. A state transfer replaces the store and may remove the cause, so it clears the fault.
    private long _restartsAtFault;

    // The store's position at the last load attempt, used to decide whether a retry can succeed.
    private (long Revision, (long, long, long) Landmark, long Tick) _lastLoadAttempt;
    private long _checkedTick;
    private volatile SnapshotHeader? _storedHeader;

    private long _tick;
    private long _busyTick;

    // The tick at which a parked replica has work again; 0 while it is not parked.
    private long _parkedUntil;

    public ObjectRunner(ObjectHub hub, ObjectKeys keys, ObjectCodec<TState> codec)
    {
        (_hub, _host, _keys, _codec, _name, _step) = (hub, hub.Host, keys, codec, keys.Name, Step);
        _reader = new ObjectReader(_host.Reader, keys);
        _change = new TaskCompletionSource(_host.WaiterOptions);
        _withdrawJob = new BackgroundJob(_host, _name, "delete this replica's declaration", TimeSpan.Zero);
        Replica = new ObjectReplica<TState>(hub, keys, codec, Wake);
        hub.Add(this);
        _ = StartAsync();
    }

    public string Name => _name;

    public long Id => Replica.Roster.ReplicaId;

    public int? LatestVersion => Fault is null || Replica.IsStalled ? Replica.Roster.LatestVersion : null;

    public CommandSender<TState> Sender => Replica.Sender;

    public ObjectReplica<TState> Replica { get; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Fault"/>
    public RaftKvException? Fault => Volatile.Read(ref _restartsAtFault) == _host.Signal.Restarts ? _fault : null;

    /// <summary>Completes when the state may have changed, or the replica has stopped.</summary>
    public Task NextChange => _change.Task;

    /// <summary>
    /// Runs a serializable query immediately if the state is available. Otherwise queues the query until the replica reaches its revision.
    /// </summary>
    public void Query(ObjectCall<TState> query)
    {
        bool isServing = _closeReason is null && _fault is null && _host.Node.Status is { StopReason: null, IsRebuilding: false };
        if (query.Revision == 0 && isServing && Replica.TryQuery(query, CallerLockTimeout))
            return;
        if (query.StartedAt == 0)
            query.StartedAt = _host.Node.Time.GetTimestamp();
        Enqueue(query);
    }

    public void Dispose()
    {
        bool leavesCommands = Fault is null && Replica.MaySnapshot && Replica.Snapshots.HasNewCommands;
        if (!Close(new RaftKvException($"The object '{_name}' was closed.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped }))
            return;
        new BackgroundJob(_host, _name, "delete this replica's declaration", TimeSpan.Zero).Start(Replica.Roster.WithdrawAsync);
        // The function must not capture this replica, or it would keep the state in memory.
        (ObjectHub hub, ObjectKeys keys, ObjectCodec<TState> codec) = (_hub, _keys, _codec);
        if (leavesCommands)
            hub.OnDisposed(_name, token => SnapshotBeforeStopAsync(hub.Host, keys, () => new ObjectRunner<TState>(hub, keys, codec), token));
    }

    // Runs on the timer's thread, so that calls time out even while an Apply hangs.
    public void Tick(long tick)
    {
        Volatile.Write(ref _tick, tick);
        if (tick < Volatile.Read(ref _parkedUntil) && !Sender.HasCalls && !Replica.Roster.NeedsProbe)
            return;
        Replica.WarnIfCommandHangs();
        Sender.Expire(TimeoutError);
        FailQueries(null, query => _host.Node.Time.GetElapsedTime(query.StartedAt) > _host.RequestTimeout);
        Wake();
    }

    public Task SnapshotBeforeStopAsync(CancellationToken cancellationToken) => _closeReason is null && Fault is null && Replica.MaySnapshot
        ? SnapshotBeforeStopAsync(_host, _keys, () => this, cancellationToken)
        : Task.CompletedTask;

    public ObjectFacts Describe() => Replica.Describe(_storedHeader) with { Fault = Fault?.Message };

    public string NameOf(ReadOnlySpan<byte> command) => _codec.NameOf(command);

    public Task<StateBytes> ReadJsonAsync(CancellationToken cancellationToken)
    {
        ObjectCall<TState, StateBytes> call = new(null, (_, state) => StateBytes.Write(json => _codec.WriteJson(state, json)), _host.WaiterOptions)
        {
            Revision = Math.Max(1, _host.Signal.Revision),
        };
        call.RegisterCancellation(cancellationToken);
        Query(call);
        return call.Task;
    }

    private static async Task SnapshotBeforeStopAsync(ObjectHost host, ObjectKeys keys, Func<ObjectRunner<TState>> open, CancellationToken token)
    {
        BackgroundTrace.Suppress();
        try
        {
            if (host.Node is { Leader: not null, Status.StopReason: null } && new ObjectReader(host.Reader, keys).HasCommandsToReplay())
                await open().Replica.Snapshots.SnapshotAllCommandsAsync(token).InPlace();
        }
        catch (Exception failure)
        {
            // No failure of the object or its serializer may keep the store from closing.
            ObjectLog.Warned(host.Logger, $"The object '{keys.Name}' stored no snapshot before it stopped, so its commands are kept and will be "
                + "replayed at the next start.", failure);
        }
    }

    private void Enqueue(ObjectCall<TState> query)
    {
        lock (_lock)
            _queries.Add(query);
        if (_closeReason is { } reason)
            FailQueries(reason, static _ => true);
        Wake();
    }

    private async Task StartAsync()
    {
        BackgroundTrace.Suppress();
        try
        {
            await _host.WaitUntilOpenAsync().InPlace();
            lock (_lock)
                _isOpen = true;
            Wake();
        }
        catch (Exception closed)
        {
            CloseWithStore(closed);
        }
    }

    public void Wake()
    {
        if (_host.Signal.CloseReason is { } closeReason)
            CloseWithStore(closeReason);
        lock (_lock)
        {
            _hasWork = true;
            if (_isRunning || !_isOpen || _closeReason is not null)
                return;
            (_isRunning, _hasWork) = (true, false);
        }
        _host.Node.ContinueRead(_step);
    }

    // Each step is queued separately, so that other reads are not starved.
    private void Step()
    {
        bool isBehind = false;
        try
        {
            if (Interlocked.Exchange(ref _parkedUntil, 0) != 0)
                Replica.SkipTo(_hub.Unpark(this));
            if (Fault is { } fault && !IsRetryDue(fault))
                FailQueries(fault, static _ => true);
            else if (_closeReason is null)
                isBehind = Advance();
        }
        catch (RaftKvException unreadable)
        {
            // The store is being rebuilt or has stopped. The next change or tick retries.
            FailQueries(unreadable, static _ => true);
        }
        catch (Exception fatal)
        {
            Halt(fatal);
        }
        lock (_lock)
        {
            _isRunning = false;
            isBehind |= _hasWork;
        }
        if (_closeReason is { } reason)
            FailDelegated(reason);
        if (isBehind)
            Wake();
    }

    private bool Advance()
    {
        _fault = Fault;
        Volatile.Write(ref _restartsAtFault, _host.Signal.Restarts);
        if (_fault is { } fault && IsMemoryRetryDue(fault))
            Replica.Retry();
        if (!Replica.IsLoaded && !Replica.IsStalled)
        {
            _lastLoadAttempt = (_host.Signal.Revision, _reader.ReadRecoveryStamp(), Volatile.Read(ref _tick));
            _storedHeader = _reader.ReadHeader();
            if (Environment.GetEnvironmentVariable(SuspendVariable)?.Split(',').Contains(_name) == true)
                throw new NotSupportedException($"The object is suspended by {SuspendVariable}. Restart without that variable to run it.");
        }
        bool hasChanged = Replica.Advance();
        if (!Replica.IsLoaded)
        {
            // Pause sending. A stalled replica resumes from a later snapshot, and would lose the results of new commands.
            _isSending = false;
            Sender.Pause();
            FailQueries(_fault, _ => _fault is not null);
            return false;
        }
        // Resume the sender before clearing the fault. Otherwise a caller could see no fault and still be rejected with it.
        if (_fault is not null)
            Sender.Resume();
        _fault = null;
        if (hasChanged)
            NotifyChange();
        Replica.Maintain();
        StartSender();
        long servedRevision = Replica.Upgrades.HasJoined ? Replica.Applied : 0;
        List<ObjectCall<TState>> ready = TakeQueries(query => query.Revision <= servedRevision && !Replica.MustDefer(query));
        foreach (ObjectCall<TState> query in ready)
        {
            if (!query.IsCompleted && !Replica.TryQuery(query, Timeout.InfiniteTimeSpan))
                Enqueue(query);
        }
        ParkIfIdle(isBusy: hasChanged || ready.Count > 0);
        return Replica.Applied < _host.Signal.Revision;
    }

    private void StartSender()
    {
        if (!_isSending && Replica.Upgrades.HasJoined)
        {
            _isSending = true;
            Sender.Start();
        }
        else if (_isSending && !Replica.Upgrades.HasJoined)
        {
            // The replica started while the store rejected writes, and confirms its replay only now.
            _isSending = false;
            Sender.Pause();
        }
        if (_closeReason is { } reason)
            Sender.Stop(reason);
    }

    private void ParkIfIdle(bool isBusy)
    {
        long tick = Volatile.Read(ref _tick);
        if (isBusy || Sender.HasCalls || _busyTick == 0)
            _busyTick = tick;
        if (tick - _busyTick < IdleTicksMin || Replica.Applied < _host.Signal.Revision)
            return;
        long idleTicks = (long)Math.Min(Replica.IdleFor.TotalSeconds, int.MaxValue);
        lock (_lock)
        {
            if (idleTicks < IdleTicksMin || _queries.Count > 0 || _hasWork)
                return;
        }
        Volatile.Write(ref _parkedUntil, tick + idleTicks);
        _hub.Park(this, Replica.Applied, Replica.RestartsAtLoad);
    }

    // A snapshot, a skipped command, repaired keys or freed memory can resolve a fault. Checks for that at most once a second.
    private bool IsRetryDue(RaftKvException fault)
    {
        long tick = Volatile.Read(ref _tick);
        if (Interlocked.Exchange(ref _checkedTick, tick) == tick)
            return false;
        return Replica.IsStalled || IsMemoryRetryDue(fault)
            || (_lastLoadAttempt.Revision != _host.Signal.Revision
                && (fault.InnerException is InvalidDataException { InnerException: null }
                    || _lastLoadAttempt.Landmark != _reader.ReadRecoveryStamp()));
    }

    private bool IsMemoryRetryDue(RaftKvException fault) =>
        fault.GetBaseException() is OutOfMemoryException && Volatile.Read(ref _tick) - _lastLoadAttempt.Tick >= MemoryRetryTicks;

    private void Halt(Exception cause)
    {
        string message = $"The object '{_name}' has stopped on this replica; the store still runs. {cause.Message}";
        bool isNewFault = _fault?.Message != message;
        ObjectFaults.Add(cause, () => Fault is not null && _closeReason is null);
        RaftKvException fault = _fault = new RaftKvException(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Faulted };
        _isSending = false;
        Replica.Unload();
        FailPendingCalls(fault);
        FailDelegated(fault);
        // A stalled replica keeps its declaration. The declaration requests a snapshot, and blocks further commands that the replica cannot read.
        if (!Replica.IsStalled && _withdrawJob.IsReady)
            _withdrawJob.Start(Replica.Roster.WithdrawAsync);
        if (isNewFault)
            ObjectLog.Stopped(_host.Logger, message, cause);
    }

    private void CloseWithStore(Exception reason) => Close(reason as RaftKvException
        ?? new RaftKvException("The store was closed.", WriteOutcome.NotApplied, null, reason) { Error = RaftKvError.Stopped });

    private bool Close(RaftKvException reason)
    {
        if (Interlocked.CompareExchange(ref _closeReason, reason, null) is not null)
            return false;
        _hub.Remove(this);
        FailPendingCalls(reason);
        FailDelegated(reason);
        return true;
    }

    private void FailDelegated(RaftKvException reason) =>
        Replica.Snapshots.CompleteDelegated(CommandSender<TState>.CopyError(reason, WriteOutcome.Unknown));

    private void FailPendingCalls(RaftKvException reason)
    {
        Sender.Stop(reason);
        FailQueries(reason, static _ => true);
        NotifyChange();
    }

    private RaftKvException TimeoutError() => _host.Node.Status.StopReason is { } notOpen
        ? CommandSender<TState>.CopyError(notOpen, WriteOutcome.NotApplied)
        : new RaftKvException($"The deadline passed while the object '{_name}' waited for a leader or for earlier commands.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };

    private void FailQueries(RaftKvException? reason, Predicate<ObjectCall<TState>> predicate)
    {
        foreach (ObjectCall<TState> query in TakeQueries(predicate))
            query.CompleteWith(reason is null ? TimeoutError() : CommandSender<TState>.CopyError(reason, WriteOutcome.NotApplied));
    }

    private List<ObjectCall<TState>> TakeQueries(Predicate<ObjectCall<TState>> predicate)
    {
        List<ObjectCall<TState>> taken = [];
        lock (_lock)
        {
            int keptCount = 0;
            for (int i = 0; i < _queries.Count; i++)
            {
                if (predicate(_queries[i]))
                    taken.Add(_queries[i]);
                else
                    _queries[keptCount++] = _queries[i];
            }
            _queries.RemoveRange(keptCount, _queries.Count - keptCount);
        }
        return taken;
    }

    private void NotifyChange() => Interlocked.Exchange(ref _change, new TaskCompletionSource(_host.WaiterOptions)).SetResult();
}
