namespace RaftKv.Objects;

/// <summary>A command, a query, a migration or a checkpoint that somebody waits for.</summary>
internal abstract class ObjectCall<TState>
{
    private CancellationTokenRegistration _cancellation;

    /// <summary>The command as it is stored; null for anything else.</summary>
    public byte[]? Command { get; init; }

    /// <summary>For a checkpoint, <see cref="ObjectEntry.Follows"/>; for a query, the revision that it must see.</summary>
    public long Revision { get; init; }

    /// <summary>For a migration, <see cref="ObjectEntry.Version"/>.</summary>
    public int Version { get; init; }

    /// <summary>The copy of the command that was read from <see cref="Command"/>; null once a state may share parts of it.</summary>
    public ICommand<TState>? Copy { get; set; }

    /// <summary>For a query that has run, the state that it saw: how often the replica had been loaded, and its last command.</summary>
    public (long Loads, long Revision)? RanOn { get; set; }

    /// <summary>Whether its caller expects a value from <c>Apply</c>.</summary>
    public bool HasResult { get; init; }

    /// <summary>When it began to wait.</summary>
    public long Since { get; set; }

    /// <summary>Whether its caller has an answer, or has gone.</summary>
    public abstract bool IsOver { get; }

    /// <summary>What it threw.</summary>
    public Exception? Failure { get; set; }

    /// <summary>Runs it and keeps the result. The state is locked meanwhile.</summary>
    /// <param name="state">The state.</param>
    /// <param name="command">The command to apply; null for a query.</param>
    public abstract void Run(TState state, ICommand<TState>? command);

    /// <summary>Hands over the result, or <see cref="Failure"/>. No lock may be held: in a simulation the caller goes on here.</summary>
    public void Complete() => End(Failure);

    /// <summary>Hands over the result, or an exception.</summary>
    public void End(Exception? failure)
    {
        _cancellation.Unregister();
        Answer(failure);
    }

    /// <summary>Lets a token end the wait. Before anybody else knows the call.</summary>
    public void Observe(CancellationToken token) =>
        _cancellation = token.UnsafeRegister(static (call, token) => ((ObjectCall<TState>)call!).Cancel(token), this);

    protected abstract void Answer(Exception? failure);

    protected abstract void Cancel(CancellationToken token);
}

/// <summary>A call with a result.</summary>
/// <param name="subject">The query; null for a command.</param>
/// <param name="run">Runs that on the state.</param>
/// <param name="waiting">How the caller goes on.</param>
internal sealed class ObjectCall<TState, TResult>(object? subject, Func<object?, TState, TResult> run, TaskCreationOptions waiting)
    : ObjectCall<TState>
{
    private readonly TaskCompletionSource<TResult> _answer = new(waiting);
    private TResult? _result;

    public Task<TResult> Task => _answer.Task;

    public override bool IsOver => _answer.Task.IsCompleted;

    public override void Run(TState state, ICommand<TState>? command) => _result = run(command ?? subject, state);

    protected override void Answer(Exception? failure) => _ = failure is null ? _answer.TrySetResult(_result!) : _answer.TrySetException(failure);

    protected override void Cancel(CancellationToken token) => _answer.TrySetCanceled(token);
}
