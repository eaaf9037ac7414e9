namespace RaftKv.Objects;

/// <summary>A command that checks its preconditions before it changes the state.</summary>
/// <typeparam name="TState">The state.</typeparam>
/// <remarks>An exception from <c>Apply</c> makes every replica rebuild its state. An exception from <see cref="Validate"/> does not.</remarks>
public interface IValidatedCommand<TState> : ICommand<TState>
{
    /// <summary>Throws to reject the command. Every replica calls it right before <c>Apply</c>. It must not change the state.</summary>
    /// <param name="state">The state. Do not keep a reference to it.</param>
    void Validate(TState state);
}
