using RaftKv.Node.Limits;

namespace RaftKv.Objects;

/// <summary>A pending call: a command, a query, a migration or a checkpoint.</summary>
internal abstract class PendingObjectCall<TState>
{
    private CancellationTokenRegistration _cancellationRegistration;

    /// <summary>The serialized command, or null for other kinds of calls.</summary>
    public byte[]? SerializedCommand { get; init; }

    /// <summary>For a checkpoint, <see cref="ObjectLogEntry.PreviousCheckpointRevision"/>; for a query, the revision that it must see.</summary>
    public long Revision { get; init; }

    /// <summary>For a migration, <see cref="ObjectLogEntry.MigrationTargetVersion"/>.</summary>
    public int MigrationTargetVersion { get; init; }

    /// <summary>
    /// The command as deserialized from <see cref="SerializedCommand"/>. Cleared when it is applied, because the state may then reference parts of
    /// it.
    /// </summary>
    public ICommand<TState>? DeserializedCommand { get; set; }

    /// <summary>For a query that has run, identifies the state that it saw: the replica's load count and the revision of its last command.</summary>
    public (long Loads, long Revision)? ObservedState { get; set; }

    /// <summary>Whether the caller expects a value from <c>Apply</c>.</summary>
    public bool ExpectsResult { get; init; }

    /// <summary>The timestamp at which the call began to wait.</summary>
    public long StartedAt { get; set; }

    /// <summary>A command's part of its object's window, from its admission until it is applied or has failed.</summary>
    public AdmissionTicket? Ticket { get; set; }

    public CancellationToken CancellationToken => _cancellationRegistration.Token;

    /// <summary>Whether the call has completed or was canceled.</summary>
    public abstract bool IsCompleted { get; }

    /// <summary>The exception to report to the caller, if any.</summary>
    public Exception? Failure { get; set; }

    /// <summary>Completes when the call has ended in any way.</summary>
    public abstract Task WhenEnded();

    /// <summary>Runs the command or query, and keeps the result. The caller holds the state's lock.</summary>
    /// <param name="state">The state.</param>
    /// <param name="command">The command to apply; null for a query.</param>
    public abstract void Run(TState state, ICommand<TState>? command);

    /// <summary>
    /// Completes the call with its result or <see cref="Failure"/>. Do not hold a lock: in a simulation, the caller's continuation runs inline.
    /// </summary>
    public void Complete() => CompleteWith(Failure);

    /// <summary>Completes the call with its result, or with the given exception.</summary>
    public void CompleteWith(Exception? failure)
    {
        _cancellationRegistration.Unregister();
        SetOutcome(failure);
    }

    /// <summary>Registers a cancellation token. Call it before the call is shared with other threads.</summary>
    public void RegisterCancellation(CancellationToken token) =>
        _cancellationRegistration = token.UnsafeRegister(static (call, token) => ((PendingObjectCall<TState>)call!).Cancel(token), this);

    protected abstract void SetOutcome(Exception? failure);

    protected abstract void Cancel(CancellationToken token);
}

/// <summary>A call with a result.</summary>
/// <param name="query">The query; null for a command.</param>
/// <param name="run">Runs the query or the command on the state.</param>
/// <param name="taskOptions">Controls whether the caller's continuation runs inline.</param>
internal sealed class PendingObjectCall<TState, TResult>(object? query, Func<object?, TState, TResult> run, TaskCreationOptions taskOptions)
    : PendingObjectCall<TState>
{
    private readonly TaskCompletionSource<TResult> _completion = new(taskOptions);
    private readonly ExecutionContext? _queryContext = query is null ? null : ExecutionContext.Capture();
    private TResult? _result;

    // Kept apart from a failure of Apply, because only this replica looks at the result, and the command takes effect on all.
    private Exception? _resultRefusal;

    /// <summary>Checks the result, or null if the result is not the application's.</summary>
    public SharedStateDetector<TState>? SharedStateDetector { get; init; }

    public Task<TResult> Task => _completion.Task;

    public override bool IsCompleted => _completion.Task.IsCompleted;

    public override Task WhenEnded() => Task.WhenEnded();

    public override void Run(TState state, ICommand<TState>? command)
    {
        using AmbientContext.Scope ambient = AmbientContext.Enter(_queryContext);
        _result = run(command ?? query, state);
        _resultRefusal = SharedStateDetector?.FindRefusal(state, _result, command);
    }

    protected override void SetOutcome(Exception? failure) =>
        _ = (failure ?? _resultRefusal) is { } error ? _completion.TrySetException(error) : _completion.TrySetResult(_result!);

    protected override void Cancel(CancellationToken token) => _completion.TrySetCanceled(token);
}
