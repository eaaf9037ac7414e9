using System.Security.Cryptography;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Applies an object's entries from this member's store to its state, and looks after its snapshots.</summary>
/// <remarks><see cref="Advance"/> and <see cref="Maintain"/> are for one thread at a time, which may be held up.</remarks>
internal sealed class ObjectReplica<TState>
    where TState : class, new()
{
    private readonly ObjectHost _host;
    private readonly ObjectKeys _keys;
    private readonly CommandSender<TState> _sender;
    private readonly ObjectReader _reader;
    private readonly SnapshotWriter _writer;
    private readonly SnapshotSchedule _schedule;
    private readonly ObjectState<TState> _state;

    // Held while the state is changed or read.
    private readonly Lock _lock = new();

    // What has to wait until the lock is free: answers, and snapshots to be stored.
    private readonly List<ObjectCall<TState>> _answered = [];
    private readonly List<Action> _deferred = [];

    // The store's count of restarts when the state was loaded from it; none while there is no state to be shown.
    private long? _loadedAt;
    private (long Revision, byte[]? State) _checkpoint;
    private long _count;
    private bool _hasSent;
    private Task _snapshotting = Task.CompletedTask;
    private Task _truncating = Task.CompletedTask;
    private volatile string? _divergence;
    private volatile string? _unserializable;

    public ObjectReplica(ObjectHost host, ObjectKeys keys, IObjectSerializer<TState> serializer, CommandSender<TState> sender)
    {
        (_host, _keys, _sender) = (host, keys, sender);
        _reader = new ObjectReader(host.Reader, keys);
        _writer = new SnapshotWriter(host, keys);
        _schedule = new SnapshotSchedule(host.Node.Time, host.RequestTimeout);
        _state = new ObjectState<TState>(serializer, () => Diverge("the same commands gave another state when they were applied again"));
    }

    /// <summary>The revision of the store that the state shows.</summary>
    public long Applied { get; private set; }

    /// <inheritdoc cref="ReplicatedObject{TState}.Warning"/>
    public string? Warning => _unserializable ?? _divergence;

    /// <summary>Whether the state is that of the store which the member has now.</summary>
    public bool IsLoaded => _loadedAt == _host.Signal.Restarts;

    /// <summary>Applies some of what is new in the store, and answers the calls that waited for it.</summary>
    /// <returns>Whether the state may have changed.</returns>
    /// <exception cref="RaftKvException">The store cannot be read now. After any other exception the replica has no state.</exception>
    public bool Advance()
    {
        long restarts = _host.Signal.Restarts;
        ObjectChanges changes = IsLoaded ? _reader.ReadAfter(Applied, _count) : _reader.ReadAll();
        bool hasChanged = Apply(changes, restarts);
        if (changes is not { IsWhole: false, Header: { } header } || !Differs(header))
            return hasChanged;
        Diverge($"another replica had another state at revision {header.Revision}, which this one has taken over");
        Unload();
        return Advance();
    }

    /// <summary>Asks for a checkpoint, or deletes old entries, if that is due.</summary>
    public void Maintain()
    {
        bool leads = _host.Node.Status.Raft.Role == Role.Leader;
        if (_snapshotting.IsCompleted && ((_hasSent && _schedule.IsLogLong) || _schedule.IsSnapshotOld(leads)))
            _snapshotting = ReportAsync(SnapshotAsync(_checkpoint.Revision, default));
        if (_truncating.IsCompleted && _schedule.TakeTruncation(leads) is > 0 and var revision)
            _truncating = ReportAsync(_writer.TruncateAsync(revision));
    }

    /// <summary>Writes a checkpoint; completes when its snapshot is stored. From any thread.</summary>
    /// <param name="follows">See <see cref="ObjectEntry.Follows"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task SnapshotAsync(long follows, CancellationToken cancellationToken)
    {
        ObjectCall<TState, bool> call = new(null, static (_, _) => true, _host.Waiting) { Revision = follows };
        call.Observe(cancellationToken);
        _sender.Add(call);
        return call.Task;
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
            _loadedAt = null;
    }

    private bool Apply(ObjectChanges changes, long restarts)
    {
        bool hasChanged = changes.IsWhole;
        try
        {
            lock (_lock)
            {
                _loadedAt = null;
                if (changes.IsWhole)
                {
                    _state.Load(changes.State);
                    _schedule.Reset();
                    (_checkpoint, _count) = ((changes.Header?.Revision ?? 0, null), changes.Header?.Count ?? 0);
                }
                foreach (ObjectEntry entry in changes.Entries)
                    hasChanged |= Apply(entry);
                if (changes.Header is { } header)
                    _schedule.NoteSnapshot(header);
                (Applied, _loadedAt) = (changes.Revision, restarts);
            }
        }
        finally
        {
            _answered.ForEach(static call => call.Complete());
            _deferred.ForEach(static next => next());
            _answered.Clear();
            _deferred.Clear();
        }
        return hasChanged;
    }

    private bool Apply(ObjectEntry entry)
    {
        KeyValue pair = entry.Source!;
        _count++;
        List<ObjectCall<TState>>? calls = _sender.Take(_keys.IdOf(pair.Key.Span));
        int done = 0;
        try
        {
            if (entry.Commands.Count == 0)
                Checkpoint(pair, entry, calls?[0]);
            for (; done < entry.Commands.Count; done++)
                _state.Apply(entry.Commands[done], calls?[done]);
        }
        catch (Exception fatal) when (calls is not null)
        {
            string message = $"The command is stored and counts, but this replica of '{_keys.Name}' has stopped: {fatal.Message}";
            foreach (ObjectCall<TState> call in calls[done..])
                call.Failure = new RaftKvException(message, WriteOutcome.Applied, null, fatal) { Error = RaftKvError.Faulted };
            _answered.AddRange(calls);
            throw;
        }
        if (entry.Commands.Count == 0)
            return false;
        _answered.AddRange(calls ?? []);
        _hasSent |= calls is not null;
        if (_hasSent)
            _writer.NoteOwnEntry();
        _schedule.NoteCommands(pair);
        return true;
    }

    // The replica that asked for it stores the snapshot.
    private void Checkpoint(KeyValue pair, ObjectEntry entry, ObjectCall<TState>? call)
    {
        if (entry.Follows == ObjectEntry.AnyCheckpoint || entry.Follows == _checkpoint.Revision)
        {
            byte[]? state = _state.TryRebase(replays: call is not null, out Exception? failure);
            (_checkpoint, _hasSent) = ((pair.ModRevision, state), false);
            _schedule.NoteCheckpoint();
            _unserializable = failure is null
                ? null
                : $"The state of the object '{_keys.Name}' cannot be serialized, so all its commands are kept: {failure.Message}";
            if (_unserializable is { } warning)
            {
                ObjectLog.NotSerialized(_host.Logger, warning, failure);
                call?.Failure = new InvalidOperationException(warning, failure);
            }
            else if (call is not null)
            {
                long count = _count;
                _deferred.Add(() => _ = StoreAsync(pair, count, state, call));
                return;
            }
        }
        if (call is not null)
            _answered.Add(call);
    }

    private async Task StoreAsync(KeyValue checkpoint, long count, ReadOnlyMemory<byte> state, ObjectCall<TState> call)
    {
        try
        {
            await _writer.WriteAsync(checkpoint, count, state).InPlace();
        }
        catch (Exception failure)
        {
            call.Failure = failure;
        }
        call.Complete();
    }

    private bool Differs(SnapshotHeader header)
    {
        if (_checkpoint is not (long revision, { } own) || revision != header.Revision)
            return false;
        _checkpoint.State = null;
        return !header.Hash.Span.SequenceEqual(SHA256.HashData(own)) && _reader.ReadState(revision) is { } other && _state.Differs(own, other);
    }

    private void Diverge(string finding)
    {
        string warning = $"The object '{_keys.Name}' is not deterministic: {finding}. An Apply must not use the clock, random numbers or "
            + "anything else beside its command and the state, and a query must not change the state.";
        if (Interlocked.Exchange(ref _divergence, warning) != warning)
            ObjectLog.Diverged(_host.Logger, warning);
    }

    private async Task ReportAsync(Task work)
    {
        try
        {
            await work.InPlace();
        }
        catch (Exception failure)
        {
            // The other reasons have been logged.
            if (failure is not (InvalidOperationException or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted }))
                ObjectLog.SnapshotFailed(_host.Logger, _keys.Name, failure.Message);
        }
    }
}
