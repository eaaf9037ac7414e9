using System.Runtime.CompilerServices;

namespace RaftKv.Objects;

/// <summary>
/// An instance of your own class that every replica keeps in memory and that only commands change. It is stored in a <see cref="KeyValueStore"/>
/// below <c>raftkv/objects/</c>, so it shares that store's members, durability and backups. You can call it from any thread, on any replica.
/// </summary>
/// <typeparam name="TState">The state. Its constructor creates the initial state.</typeparam>
/// <remarks>
/// A call that fails throws <see cref="RaftKvException"/>, whose <see cref="RaftKvException.Outcome"/> reports whether the command took effect. A
/// call waits for at most about twice <see cref="MemberOptionsBase.RequestTimeout"/>, plus the time of its own <c>Apply</c>. A canceled command
/// may still be applied.
/// </remarks>
public sealed class ReplicatedObject<TState> : IDisposable
    where TState : class, new()
{
    private readonly ObjectHostServices _host;
    private readonly ObjectCodec<TState> _codec;
    private readonly ObjectReplicaRunner<TState> _runner;
    private readonly SharedStateDetector<TState> _sharedStateDetector;

    internal ReplicatedObject(ObjectReplicaScheduler scheduler, string name, ObjectCodec<TState> codec)
    {
        (_host, Name, _codec) = (scheduler.HostServices, name, codec);
        _runner = new ObjectReplicaRunner<TState>(scheduler, new ObjectKeyLayout(name), codec);
        _sharedStateDetector = new SharedStateDetector<TState>(codec.StateTypeInfo);
    }

    /// <summary>The name that identifies the object on all replicas.</summary>
    public string Name { get; }

    /// <summary>
    /// The error that stopped this replica, such as a state that a newer build has migrated. All calls throw it. Null while the replica runs.
    /// </summary>
    /// <remarks>The replica resumes automatically when a later snapshot or a skipped command removes the cause.</remarks>
    public RaftKvException? Fault => _runner.Fault;

    /// <summary>A problem that does not stop this replica, with its fix; null if there is none.</summary>
    /// <remarks>
    /// The possible problems are: a command does not return; a snapshot would change the state or does not fit in the store; a migration has failed;
    /// commands are not deterministic. The last two warnings remain until a restart.
    /// </remarks>
    public string? Warning => _runner.Replica.Warning;

    /// <summary>Applies a command on all replicas, exactly once. Returns when a quorum has the command and its outcome on disk.</summary>
    /// <param name="command">The command. It is copied during the call. One replica's commands are applied in the order of the calls.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The result of <c>Apply</c>. If <c>Apply</c> throws, this call throws that exception, and the command never takes effect.</returns>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.FormatNotActive"/>: a running replica cannot read the command yet; nothing was sent.
    /// </exception>
    /// <exception cref="ArgumentException">The command cannot be serialized and read again, or is too large; nothing was sent.</exception>
    /// <exception cref="InvalidOperationException">The result is the state, or one of its mutable members. The command took effect.</exception>
    public ValueTask<TResult> ExecuteAsync<TResult>(ICommand<TState, TResult> command, CancellationToken cancellationToken = default) =>
        new(SendCommandAsync(
            command, static (commandCopy, state) => ((ICommand<TState, TResult>)commandCopy!).Apply(state), hasResult: true, cancellationToken));

    /// <summary>Applies a command without a result on all replicas, exactly once.</summary>
    /// <inheritdoc cref="ExecuteAsync{TResult}" path="/param"/>
    /// <inheritdoc cref="ExecuteAsync{TResult}" path="/exception"/>
    public ValueTask ExecuteAsync(ICommand<TState> command, CancellationToken cancellationToken = default) =>
        new(SendCommandAsync(command, ApplyWithoutResult, hasResult: false, cancellationToken));

    /// <summary>Reads the state. By default, the state includes every command that any replica acknowledged before the call.</summary>
    /// <param name="query">Reads the state while commands wait. It must not change the state, or return an object that commands change.</param>
    /// <param name="serializable">Whether to read this replica's state, which may be stale but needs no quorum. The default is false.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="InvalidOperationException">The result is the state itself, or one of its mutable members.</exception>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<TResult> QueryAsync<TResult>(
        Func<TState, TResult> query, bool serializable = false, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        cancellationToken.ThrowIfCancellationRequested();
        long startedAt = serializable ? 0 : _host.Node.Time.GetTimestamp();
        if (!serializable)
            await _host.Node.ReadBarrierAsync(cancellationToken).InPlace();
        PendingObjectCall<TState, TResult> call = new(
            query, static (boxedQuery, state) => ((Func<TState, TResult>)boxedQuery!)(state), _host.WaiterTaskOptions)
        {
            Revision = serializable ? 0 : Math.Max(1, _host.RevisionSignal.Revision),
            StartedAt = startedAt,
            SharedStateDetector = _sharedStateDetector,
        };
        call.RegisterCancellation(cancellationToken);
        _runner.RunOrQueueQuery(call);
        return await call.Task.InPlace();
    }

    /// <summary>Returns a query's result on this replica, and again after each change. A slow reader gets only the newest result.</summary>
    /// <param name="query">As for <see cref="QueryAsync"/>.</param>
    /// <param name="cancellationToken">Ends the sequence with <see cref="OperationCanceledException"/>.</param>
    public async IAsyncEnumerable<TResult> FollowAsync<TResult>(
        Func<TState, TResult> query, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        while (true)
        {
            Task nextChangeTask = _runner.NextChangeTask;
            (bool Exists, TResult Value) queryResult = default;
            try
            {
                queryResult = (true, await QueryAsync(RunQuery, serializable: true, cancellationToken).ConfigureAwait(false));
            }
            catch (RaftKvException failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                // Transient failure. Loading the state later signals a change, which runs the query again.
            }
            if (queryResult.Exists)
                yield return queryResult.Value;
            await nextChangeTask.OrCanceled(cancellationToken).ConfigureAwait(false);

            TResult RunQuery(TState state)
            {
                nextChangeTask = _runner.NextChangeTask;
                return query(state);
            }
        }
    }

    /// <summary>Stores a snapshot now. Replicas also take snapshots automatically. The commands before a snapshot are never applied again.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <remarks>The snapshot is checked for the problems that <see cref="Warning"/> reports.</remarks>
    /// <exception cref="InvalidOperationException">
    /// The snapshot would change the state, or drop data that a later build stored. No snapshot is stored, and the commands are kept.
    /// </exception>
    /// <exception cref="RaftKvException">With the error <c>Busy</c>: another build has changed the object meanwhile. Try again.</exception>
    public Task SnapshotAsync(CancellationToken cancellationToken = default) =>
        _runner.Replica.SnapshotManager.SnapshotAsync(ObjectLogEntry.UnconditionalCheckpointMarker, cancellationToken).ToApplication();

    /// <summary>Closes this replica. Closing the store does so too. The object's data stays in the store.</summary>
    /// <remarks>If commands are still newer than the snapshot when the store closes, the store replays them once to store a snapshot.</remarks>
    public void Dispose() => _runner.Dispose();

    /// <inheritdoc cref="IObjectReplicaRunner.SnapshotBeforeStopAsync"/>
    internal Task SnapshotBeforeStopAsync(CancellationToken cancellationToken) => _runner.SnapshotBeforeStopAsync(cancellationToken);

    private static bool ApplyWithoutResult(object? command, TState state)
    {
        ((ICommand<TState>)command!).Apply(state);
        return true;
    }

    private Task<TResult> SendCommandAsync<TResult>(
        ICommand<TState> command, Func<object?, TState, TResult> apply, bool hasResult, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(command);
        (byte[] bytes, ICommand<TState> commandCopy) = SerializeAndCopy(command);
        if (bytes.Length > _host.PayloadBytesMax)
        {
            throw new InvalidRequestException(RequestError.RequestTooLarge, $"The command {command.GetType().Name} has {bytes.Length} bytes, "
                + $"the limit is {_host.PayloadBytesMax}. Send smaller commands, or raise RequestBytesMax.");
        }
        PendingObjectCall<TState, TResult> call = new(null, apply, _host.WaiterTaskOptions)
        {
            SerializedCommand = bytes,
            DeserializedCommand = commandCopy,
            ExpectsResult = hasResult,
            SharedStateDetector = _sharedStateDetector,
        };
        call.RegisterCancellation(cancellationToken);
        _runner.Sender.EnqueueCall(call);
        return call.Task;
    }

    // Round-trips the command, because an unreadable command would stop every replica. This replica applies the deserialized copy, as the others do.
    private (byte[] Bytes, ICommand<TState> Copy) SerializeAndCopy(ICommand<TState> command)
    {
        try
        {
            using AmbientContext.Scope ambient = AmbientContext.Preserve();
            byte[] bytes = _codec.SerializeCommand(command);
            AmbientContext.Clear();
            ICommand<TState> commandCopy = _codec.DeserializeCommand(bytes, isFromThisBuild: true);
            if (commandCopy.GetType() != command.GetType())
            {
                throw new InvalidDataException(
                    $"The command {command.GetType().Name} is deserialized as a different type, {commandCopy.GetType().Name}.");
            }
            return _codec.FindLoss(command, commandCopy) is { } loss ? throw new InvalidDataException($"{loss}") : (bytes, commandCopy);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            string message = $"The command {command.GetType().Name} cannot be serialized, and was not sent: {failure.Message}";
            throw new ArgumentException(message, nameof(command), failure);
        }
    }
}
