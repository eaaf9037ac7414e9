namespace RaftKv.Objects;

/// <summary>A change of a <see cref="ReplicatedObject{TState}"/>: its data, and what that does to the state.</summary>
/// <typeparam name="TState">The state.</typeparam>
public interface ICommand<TState>
{
    /// <summary>Changes the state. Every replica calls it, one command at a time and in the same order.</summary>
    /// <param name="state">The state; not to be kept.</param>
    /// <remarks>
    /// It must depend on nothing but the command and the state, and change nothing else: no clock, no random numbers, no I/O. It is called again
    /// after a restart, and for checks. If it throws, the state is as it was before and the caller gets the exception. That costs a copy of the
    /// state, so tell of everyday refusals by a result.
    /// </remarks>
    void Apply(TState state);
}

/// <summary>A command with a result for its caller.</summary>
/// <typeparam name="TState">The state.</typeparam>
/// <typeparam name="TResult">The result. It is never serialized, and must not be a part of the state that later commands change.</typeparam>
public interface ICommand<TState, out TResult> : ICommand<TState>
{
    /// <inheritdoc cref="ICommand{TState}.Apply"/>
    new TResult Apply(TState state);

    /// <inheritdoc/>
    void ICommand<TState>.Apply(TState state) => Apply(state);
}
