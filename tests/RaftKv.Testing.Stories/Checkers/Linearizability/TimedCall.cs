namespace RaftKv.Testing.Checkers;

/// <summary>One call of a concurrent history.</summary>
/// <typeparam name="TCall">The type of a request.</typeparam>
/// <typeparam name="TAnswer">The type of a response.</typeparam>
/// <param name="call">The request.</param>
/// <param name="started">When the call began, as any number that grows with time.</param>
/// <param name="ended">When the response arrived, or <see cref="long.MaxValue"/> if there was none and the call may still take effect.</param>
/// <param name="answer">The response. It is ignored if the call is pending.</param>
internal sealed class TimedCall<TCall, TAnswer>(TCall call, long started, long ended, TAnswer? answer)
{
    /// <summary>The request.</summary>
    public TCall Call => call;

    /// <summary>When the call began.</summary>
    public long Started => started;

    /// <summary>When the response arrived, or <see cref="long.MaxValue"/> if there was none and the call may still take effect.</summary>
    public long Ended => ended;

    /// <summary>The response. It is ignored if the call is pending.</summary>
    public TAnswer? Answer => answer;

    /// <summary>Whether the call's outcome is unknown.</summary>
    public bool IsPending => ended == long.MaxValue;

    /// <inheritdoc/>
    public override string ToString() => IsPending ? $"[{started}, ...) {call} -> ?" : $"[{started}, {ended}] {call} -> {answer}";
}
