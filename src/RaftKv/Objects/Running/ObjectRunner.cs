namespace RaftKv.Objects;

/// <summary>
/// Runs a replica whenever the store moves, a query waits or a second has passed: on the member's read threads, one step at a time. So the
/// application's code never holds up the store, no thread of the pool is needed, and a simulation stays on its thread.
/// </summary>
internal sealed class ObjectRunner<TState> : IDisposable
    where TState : class, new()
{
    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    // A caller's thread waits no longer for the state; then its query is queued.
    private static readonly TimeSpan CallerPatience = TimeSpan.FromMilliseconds(1);

    private readonly ObjectHost _host;
    private readonly string _name;
    private readonly Action _step;
    private readonly ITimer _ticks;
    private readonly Lock _lock = new();

    // Each ends by its deadline at the latest.
    private readonly List<ObjectCall<TState>> _queries = [];
    private readonly LinkedList<TaskCompletionSource> _followers = new();
    private long _changes;
    private bool _isOpen;
    private bool _isRunning;
    private bool _isDue;
    private volatile RaftKvException? _closedBy;
    private volatile RaftKvException? _fault;

    // The store's count of restarts at the fault: another member's state in its place may be without the cause.
    private long _faultedAt;

    // What is wrong with its keys, unlike what a build does not know, may pass: with the next snapshot, or by an operator's hand.
    private volatile bool _isRetryDue;
    private long _triedRevision;

    public ObjectRunner(ObjectHost host, ObjectKeys keys, IObjectSerializer<TState> serializer)
    {
        (_host, _name, _step) = (host, keys.Name, Step);
        Sender = new CommandSender<TState>(host, keys);
        Replica = new ObjectReplica<TState>(host, keys, serializer, Sender);
        _ticks = host.Node.Time.CreateTimer(static self => ((ObjectRunner<TState>)self!).Expire(), this, Tick, Tick);
        host.Signal.Moved += Wake;
        _ = StartAsync();
    }

    public CommandSender<TState> Sender { get; }

    public ObjectReplica<TState> Replica { get; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Fault"/>
    public RaftKvException? Fault => Volatile.Read(ref _faultedAt) == _host.Signal.Restarts ? _fault : null;

    /// <summary>Rises after the state may have changed.</summary>
    public long Changes => Volatile.Read(ref _changes);

    /// <summary>Runs a query: at once if it asks for no revision and there is a state, else when the replica has come so far.</summary>
    public void Query(ObjectCall<TState> query)
    {
        bool isServing = _closedBy is null && _fault is null && _host.Node.Status is { StopReason: null, IsRebuilding: false };
        if (query.Revision == 0 && isServing && Replica.TryQuery(query, CallerPatience))
            return;
        query.Since = _host.Node.Time.GetTimestamp();
        lock (_lock)
            _queries.Add(query);
        if (_closedBy is { } reason)
            FailQueries(reason, static _ => true);
        Wake();
    }

    /// <summary>Waits until the state may have changed, or the replica has ended.</summary>
    /// <param name="seen">What <see cref="Changes"/> was.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task WaitForChangeAsync(long seen, CancellationToken cancellationToken)
    {
        TaskCompletionSource change = new(_host.Waiting);
        LinkedListNode<TaskCompletionSource> place;
        lock (_lock)
        {
            if (_changes != seen)
                return;
            place = _followers.AddLast(change);
        }
        try
        {
            await change.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                place.List?.Remove(place);
        }
    }

    public void Dispose() => Close(new RaftKvException($"The object '{_name}' was closed.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped });

    private async Task StartAsync()
    {
        try
        {
            await _host.UntilOpenAsync().InPlace();
            lock (_lock)
                _isOpen = true;
            Wake();
        }
        catch (Exception closed)
        {
            CloseWithStore(closed);
        }
    }

    private void Wake()
    {
        if (_host.Signal.ClosedBy is { } closedBy)
            CloseWithStore(closedBy);
        lock (_lock)
        {
            _isDue = true;
            if (_isRunning || !_isOpen || _closedBy is not null)
                return;
            (_isRunning, _isDue) = (true, false);
        }
        _host.Node.ContinueRead(_step);
    }

    // Each step is queued by itself, so that other reads get their turn.
    private void Step()
    {
        bool isBehind = false;
        try
        {
            if (Fault is { } fault && !_isRetryDue)
                FailQueries(fault, static _ => true);
            else if (_closedBy is null)
                isBehind = Advance();
        }
        catch (RaftKvException unreadable)
        {
            // The store is being rebuilt or has stopped. Its next move, or the next tick, leads here again.
            FailQueries(unreadable, static _ => true);
        }
        catch (Exception fatal)
        {
            Halt(fatal);
        }
        lock (_lock)
        {
            _isRunning = false;
            isBehind |= _isDue;
        }
        if (isBehind)
            Wake();
    }

    private bool Advance()
    {
        (_fault, _faultedAt) = (Fault, _host.Signal.Restarts);
        (_isRetryDue, _triedRevision) = (false, _host.Signal.Revision);
        bool wasLoaded = Replica.IsLoaded;
        bool hasChanged = Replica.Advance();
        if (!wasLoaded)
        {
            _fault = null;
            Sender.Start();
            if (_closedBy is { } reason)
                Sender.Stop(reason);
        }
        if (hasChanged)
            TellChange();
        foreach (ObjectCall<TState> query in TakeQueries(query => query.Revision <= Replica.Applied))
        {
            if (!query.IsOver && !Replica.TryQuery(query, Timeout.InfiniteTimeSpan))
                Query(query);
        }
        Replica.Maintain();
        return Replica.Applied < _host.Signal.Revision;
    }

    private void Halt(Exception cause)
    {
        string message = $"The object '{_name}' has stopped on this replica; the store goes on. {cause.Message}";
        bool isNews = _fault?.Message != message;
        RaftKvException fault = _fault = new RaftKvException(message, WriteOutcome.NotApplied, null, cause) { Error = RaftKvError.Faulted };
        Replica.Unload();
        End(fault);
        if (isNews)
            ObjectLog.Stopped(_host.Logger, message, cause);
    }

    private void CloseWithStore(Exception reason) => Close(reason as RaftKvException
        ?? new RaftKvException("The store was closed.", WriteOutcome.NotApplied, null, reason) { Error = RaftKvError.Stopped });

    private void Close(RaftKvException reason)
    {
        if (Interlocked.CompareExchange(ref _closedBy, reason, null) is not null)
            return;
        _host.Signal.Moved -= Wake;
        _ticks.Dispose();
        End(reason);
    }

    private void End(RaftKvException reason)
    {
        Sender.Stop(reason);
        FailQueries(reason, static _ => true);
        TellChange();
    }

    // On the timer's thread, so that callers hear of their deadlines while an Apply hangs.
    private void Expire()
    {
        Sender.Expire(Late);
        _isRetryDue = _fault?.InnerException is InvalidDataException { InnerException: null } && _triedRevision != _host.Signal.Revision;
        FailQueries(null, query => _host.Node.Time.GetElapsedTime(query.Since) > _host.RequestTimeout);
        Wake();
    }

    private RaftKvException Late() => _host.Node.Status.StopReason is { } notOpen
        ? CommandSender<TState>.Copy(notOpen, WriteOutcome.NotApplied)
        : new RaftKvException($"The deadline passed while the object '{_name}' waited for a leader or for earlier commands.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Timeout,
        };

    private void FailQueries(RaftKvException? reason, Predicate<ObjectCall<TState>> which)
    {
        foreach (ObjectCall<TState> query in TakeQueries(which))
            query.End(reason is null ? Late() : CommandSender<TState>.Copy(reason, WriteOutcome.NotApplied));
    }

    private List<ObjectCall<TState>> TakeQueries(Predicate<ObjectCall<TState>> which)
    {
        List<ObjectCall<TState>> taken = [];
        lock (_lock)
        {
            int kept = 0;
            for (int i = 0; i < _queries.Count; i++)
            {
                if (which(_queries[i]))
                    taken.Add(_queries[i]);
                else
                    _queries[kept++] = _queries[i];
            }
            _queries.RemoveRange(kept, _queries.Count - kept);
        }
        return taken;
    }

    private void TellChange()
    {
        TaskCompletionSource[] followers;
        lock (_lock)
        {
            _changes++;
            followers = [.. _followers];
            _followers.Clear();
        }
        foreach (TaskCompletionSource follower in followers)
            follower.SetResult();
    }
}
