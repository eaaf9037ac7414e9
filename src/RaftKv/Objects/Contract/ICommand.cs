namespace RaftKv.Objects;

/// <summary>A change of a <see cref="ReplicatedObject{TState}"/>: its arguments, and the code that applies them.</summary>
/// <typeparam name="TState">The state.</typeparam>
public interface ICommand<TState>
{
    /// <summary>Changes the state. Every replica calls it, one command at a time and in the same order.</summary>
    /// <param name="state">The state. Do not keep a reference to it.</param>
    /// <remarks>
    /// The method may use only the command and the state: no clock, no random numbers, no I/O. It runs again after a restart, and when a snapshot is
    /// checked. If it throws, the command has no effect and the caller gets the exception. Every replica then rebuilds its state, so report routine
    /// rejections with a result or with <see cref="IValidatedCommand{TState}"/>.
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
