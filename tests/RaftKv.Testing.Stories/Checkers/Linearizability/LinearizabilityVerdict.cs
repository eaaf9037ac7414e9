namespace RaftKv.Testing.Checkers;

/// <summary>Whether a history is linearizable.</summary>
internal enum LinearizabilityOutcome
{
    /// <summary>A valid order of the calls exists.</summary>
    Linearizable,

    /// <summary>No valid order of the calls exists.</summary>
    NotLinearizable,

    /// <summary>The search reached its step limit.</summary>
    Undecided,
}

/// <summary>What <see cref="LinearizabilityChecker"/> found.</summary>
/// <typeparam name="TCall">The type of a request.</typeparam>
/// <typeparam name="TAnswer">The type of a response.</typeparam>
internal sealed class LinearizabilityVerdict<TCall, TAnswer>
{
    /// <summary>Whether the history is linearizable.</summary>
    public required LinearizabilityOutcome Outcome { get; init; }

    /// <summary>
    /// If the history is not linearizable, a minimal counterexample, without irrelevant reads. If the search was undecided, the whole part of the
    /// history that it could not decide. Otherwise empty.
    /// </summary>
    public required IReadOnlyList<TimedCall<TCall, TAnswer>> Offending { get; init; }

    /// <summary>The number of search steps.</summary>
    public required long Steps { get; init; }

    /// <inheritdoc/>
    public override string ToString() =>
        string.Join('\n', Offending.Select(call => $"  {call}").Prepend($"{Outcome} after {Steps} steps"));
}
