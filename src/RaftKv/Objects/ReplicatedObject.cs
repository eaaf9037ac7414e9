using System.Runtime.CompilerServices;

namespace RaftKv.Objects;

/// <summary>
/// A state of the application's own that every replica holds in memory, and that only commands change. It lives in a <see cref="KeyValueStore"/>,
/// below <c>raftkv/objects/</c>, so it has that store's members, durability and backups. All calls may come from any thread, on any replica.
/// </summary>
/// <typeparam name="TState">The state. Its constructor makes the one before the first command.</typeparam>
/// <remarks>
/// Calls that fail throw <see cref="RaftKvException"/>, which says whether a command counts. They wait for at most about twice
/// <see cref="KeyValueStoreOptions.RequestTimeout"/>. Cancelling ends the wait; a command may still be applied.
/// </remarks>
public sealed class ReplicatedObject<TState> : IDisposable
    where TState : class, new()
{
    private readonly ObjectHost _host;
    private readonly ObjectCodec<TState> _codec;
    private readonly ObjectRunner<TState> _runner;

    internal ReplicatedObject(ObjectHub hub, string name, ObjectCodec<TState> codec)
    {
        (_host, Name, _codec) = (hub.Host, name, codec);
        _runner = new ObjectRunner<TState>(hub, new ObjectKeys(name), codec);
    }

    /// <summary>What all replicas know the object by.</summary>
    public string Name { get; }

    /// <summary>Why this replica has stopped, such as a command of a newer build; null while it runs. All calls fail with it.</summary>
    /// <remarks>The replica resumes automatically when a later snapshot or a skipped command removes the cause.</remarks>
    public RaftKvException? Fault => _runner.Fault;

    /// <summary>A problem that this replica continues with, and its fix; null if there is none.</summary>
    /// <remarks>
    /// A snapshot would change the state or has no room, a migration has failed, or commands are not deterministic. The last two stay until a
    /// restart.
    /// </remarks>
    public string? Warning => _runner.Replica.Warning;

    /// <summary>Applies a command on all replicas, exactly once. Returns when it is on the disks of a majority, and applied here.</summary>
    /// <param name="command">The command. It is copied during the call; those of one replica are applied in the order of their calls.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>What its <c>Apply</c> returned. What that threw is thrown here; the command then never takes effect, in any build.</returns>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.FormatNotActive"/>: a running replica cannot read the command yet; nothing was sent.
    /// </exception>
    /// <exception cref="ArgumentException">The command cannot be serialized and read again, or is too large; nothing was sent.</exception>
    public ValueTask<TResult> ExecuteAsync<TResult>(ICommand<TState, TResult> command, CancellationToken cancellationToken = default) =>
        new(Send(command, static (copy, state) => ((ICommand<TState, TResult>)copy!).Apply(state), cancellationToken));

    /// <summary>Applies a command without a result on all replicas, exactly once.</summary>
    /// <inheritdoc cref="ExecuteAsync{TResult}" path="/param"/>
    /// <inheritdoc cref="ExecuteAsync{TResult}" path="/exception"/>
    public ValueTask ExecuteAsync(ICommand<TState> command, CancellationToken cancellationToken = default) =>
        new(Send(command, ApplyWithoutResult, cancellationToken));

    /// <summary>Reads the state, with every command that was acknowledged anywhere before the call.</summary>
    /// <param name="query">Reads it, while no command is applied. It must change nothing, and return nothing that commands change.</param>
    /// <param name="serializable">Whether this replica answers from what it has, possibly stale, and also without a leader; default false.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    [AsyncMethodBuilder(typeof(ReplyBuilder<>))]
    public async ValueTask<TResult> QueryAsync<TResult>(
        Func<TState, TResult> query, bool serializable = false, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        cancellationToken.ThrowIfCancellationRequested();
        if (!serializable)
            await _host.Node.ReadBarrierAsync(cancellationToken).InPlace();
        ObjectCall<TState, TResult> call = new(query, static (read, state) => ((Func<TState, TResult>)read!)(state), _host.Waiting)
        {
            Revision = serializable ? 0 : Math.Max(1, _host.Signal.Revision),
        };
        call.Observe(cancellationToken);
        _runner.Query(call);
        return await call.Task.InPlace();
    }

    /// <summary>Delivers what a query finds on this replica, and again after commands; the newest if several followed each other quickly.</summary>
    /// <param name="query">As for <see cref="QueryAsync"/>.</param>
    /// <param name="cancellationToken">Ends it with <see cref="OperationCanceledException"/>.</param>
    public async IAsyncEnumerable<TResult> FollowAsync<TResult>(
        Func<TState, TResult> query, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        while (true)
        {
            long seen = _runner.Changes;
            (bool IsThere, TResult Value) found = default;
            try
            {
                found = await QueryAsync(Read, serializable: true, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException failure) when (PassingErrors.Contains(failure.Error))
            {
                // The state is loaded later, which counts as a change.
            }
            if (found.IsThere)
                yield return found.Value;
            await _runner.WaitForChangeAsync(seen, cancellationToken).ConfigureAwait(false);

            (bool, TResult) Read(TState state)
            {
                seen = _runner.Changes;
                return (true, query(state));
            }
        }
    }

    /// <summary>Stores a snapshot now, as replicas do by themselves from time to time. No replica needs the commands before it again.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <remarks>It also looks for the mistakes that <see cref="Warning"/> tells of.</remarks>
    /// <exception cref="InvalidOperationException">A snapshot would change the state, or drop what a later build stored; nothing is lost.</exception>
    public Task SnapshotAsync(CancellationToken cancellationToken = default) =>
        _runner.Replica.Snapshots.SnapshotAsync(ObjectEntry.AnyCheckpoint, cancellationToken);

    /// <summary>Ends this replica, as closing its store does. The object stays in the store.</summary>
    public void Dispose() => _runner.Dispose();

    private static bool ApplyWithoutResult(object? command, TState state)
    {
        ((ICommand<TState>)command!).Apply(state);
        return true;
    }

    private Task<TResult> Send<TResult>(ICommand<TState> command, Func<object?, TState, TResult> apply, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(command);
        (byte[] bytes, ICommand<TState> copy) = Serialize(command);
        if (bytes.Length > _host.PayloadBytesMax)
        {
            throw new InvalidRequestException(RequestError.RequestTooLarge, $"The command {command.GetType().Name} has {bytes.Length} bytes, "
                + $"the limit is {_host.PayloadBytesMax} (by the option RequestBytesMax).");
        }
        ObjectCall<TState, TResult> call = new(copy, apply, _host.Waiting) { Command = bytes, Copy = copy };
        call.Observe(cancellationToken);
        _runner.Sender.Add(call);
        return call.Task;
    }

    // One that cannot be read would stop every replica. This one applies the copy too, as the others do.
    private (byte[] Bytes, ICommand<TState> Copy) Serialize(ICommand<TState> command)
    {
        try
        {
            byte[] bytes = _codec.WriteCommand(command);
            ICommand<TState> copy = _codec.ReadCommand(bytes, isOwn: true);
            return copy.GetType() == command.GetType() ? (bytes, copy) : throw new InvalidDataException($"It comes back as {copy.GetType().Name}.");
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            string message = $"The command {command.GetType().Name} cannot be serialized, and was not sent: {failure.Message}";
            throw new ArgumentException(message, nameof(command), failure);
        }
    }
}
