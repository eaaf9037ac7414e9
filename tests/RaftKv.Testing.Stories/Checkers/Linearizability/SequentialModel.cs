namespace RaftKv.Testing.Checkers;

/// <summary>
/// The specification of an object whose calls run one at a time. <see cref="LinearizabilityChecker"/> checks a concurrent history against it.
/// </summary>
/// <typeparam name="TState">An immutable state with value equality. States that behave identically should be equal.</typeparam>
/// <typeparam name="TCall">The type of a request.</typeparam>
/// <typeparam name="TAnswer">The type of a response.</typeparam>
internal abstract class SequentialModel<TState, TCall, TAnswer>
    where TState : IEquatable<TState>
{
    /// <summary>The state before the first call.</summary>
    public abstract TState Initial { get; }

    /// <summary>Runs a call.</summary>
    /// <param name="state">The state before it; must not be changed.</param>
    /// <param name="call">The call.</param>
    /// <param name="answer">The correct response.</param>
    /// <returns>The state after it.</returns>
    public abstract TState Apply(TState state, TCall call, out TAnswer answer);

    /// <summary>Whether an observed response matches the correct one.</summary>
    public abstract bool Agrees(TAnswer correct, TAnswer seen);

    /// <summary>
    /// The parts of the state that a call uses, such as its keys. Independent parts are checked separately, which makes long histories cheap (Herlihy
    /// and Wing 1990, locality).
    /// </summary>
    public virtual IEnumerable<string> Parts(TCall call) => [""];

    /// <summary>Whether a call changes nothing. Irrelevant read-only calls are omitted from a counterexample.</summary>
    public virtual bool IsReadOnly(TCall call) => false;
}
