namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks whether a history of concurrent calls is linearizable: whether each call appears to take effect at one instant between its start and its
/// end (Herlihy and Wing, Linearizability, 1990; Raft thesis 6.3).
/// </summary>
/// <remarks>
/// It uses the search of Wing and Gong (1993) with Lowe's memoization (Testing for Linearizability, 2017), separately for each part of the state. A
/// call with an unknown outcome may take effect at any time after its start, or never.
/// </remarks>
internal static class LinearizabilityChecker
{
    private const long InitialStepBudget = 4096;

    /// <summary>Checks a history.</summary>
    /// <param name="model">The specification of a correct object.</param>
    /// <param name="history">The calls. Omit those that certainly had no effect.</param>
    /// <param name="stepsMax">
    /// The maximum number of calls to try, for the search and for minimizing a counterexample. Default 20 million, which takes seconds.
    /// </param>
    public static LinearizabilityVerdict<TCall, TAnswer> Check<TState, TCall, TAnswer>(
        SequentialModel<TState, TCall, TAnswer> model, IEnumerable<TimedCall<TCall, TAnswer>> history, long stepsMax = 20_000_000)
        where TState : IEquatable<TState>
    {
        ArgumentNullException.ThrowIfNull(model);
        ArgumentNullException.ThrowIfNull(history);
        List<LinearizationSearch<TState, TCall, TAnswer>> undecidedSearches =
        [
            .. HistoryPartitioner.Split(history, model.Parts).Select(part => new LinearizationSearch<TState, TCall, TAnswer>(model, part)),
        ];
        long steps = 0;
        // Search all parts with a small step limit first, and raise it in rounds. A hard part must not hide an obvious violation in another.
        for (long stepBudget = InitialStepBudget; undecidedSearches.Count > 0 && steps < stepsMax; stepBudget *= 8)
        {
            for (int i = 0; i < undecidedSearches.Count; i++)
            {
                LinearizationSearch<TState, TCall, TAnswer> search = undecidedSearches[i];
                long stepsBefore = search.StepCount;
                LinearizabilityOutcome outcome = search.Run(Math.Min(stepBudget, stepsBefore + stepsMax - steps));
                steps += search.StepCount - stepsBefore;
                if (outcome == LinearizabilityOutcome.NotLinearizable)
                    return CreateVerdict(outcome, new HistoryMinimizer<TState, TCall, TAnswer>(model, stepsMax - steps).Minimize(search), steps);
                if (outcome == LinearizabilityOutcome.Linearizable)
                    undecidedSearches.RemoveAt(i--);
            }
        }
        return undecidedSearches.Count == 0
            ? CreateVerdict<TCall, TAnswer>(LinearizabilityOutcome.Linearizable, [], steps)
            : CreateVerdict(LinearizabilityOutcome.Undecided, undecidedSearches[0].Calls, steps);
    }

    private static LinearizabilityVerdict<TCall, TAnswer> CreateVerdict<TCall, TAnswer>(
        LinearizabilityOutcome outcome, IReadOnlyList<TimedCall<TCall, TAnswer>> offending, long steps) =>
        new() { Outcome = outcome, Offending = offending, Steps = steps };
}
