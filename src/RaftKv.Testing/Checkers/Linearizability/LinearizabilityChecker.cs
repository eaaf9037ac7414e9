namespace RaftKv.Testing.Checkers;

/// <summary>
/// Decides whether a history of concurrent calls is linearizable: whether every call can be thought to happen at one moment between
/// its beginning and its end (Herlihy and Wing, Linearizability, 1990; Raft thesis 6.3).
/// </summary>
/// <remarks>
/// The search is Wing's and Gong's (1993) with Lowe's memory of configurations seen (Testing for Linearizability, 2017), on each part
/// of the state by itself. Calls of unknown fate may have happened at any moment since they began, or never.
/// </remarks>
public static class LinearizabilityChecker
{
    private const long FirstShare = 4096;

    /// <summary>Judges a history.</summary>
    /// <param name="model">What a correct object does.</param>
    /// <param name="history">The calls; those that certainly did not happen are left out by the caller.</param>
    /// <param name="stepsMax">
    /// Bound on all of it, in calls tried: the search, and making what it found smaller; default 20 million, which is seconds.
    /// </param>
    public static LinearizabilityVerdict<TCall, TAnswer> Check<TState, TCall, TAnswer>(
        SequentialModel<TState, TCall, TAnswer> model, IEnumerable<TimedCall<TCall, TAnswer>> history, long stepsMax = 20_000_000)
        where TState : IEquatable<TState>
    {
        ArgumentNullException.ThrowIfNull(model);
        ArgumentNullException.ThrowIfNull(history);
        List<LinearizationSearch<TState, TCall, TAnswer>> open =
        [
            .. HistoryParts.Split(history, model.Parts).Select(part => new LinearizationSearch<TState, TCall, TAnswer>(model, part)),
        ];
        long steps = 0;
        // All parts get the same few steps, then those that are left get more: a part that is hard must not hide what another shows at once.
        for (long share = FirstShare; open.Count > 0 && steps < stepsMax; share *= 8)
        {
            for (int i = 0; i < open.Count; i++)
            {
                LinearizationSearch<TState, TCall, TAnswer> search = open[i];
                long before = search.Steps;
                LinearizabilityOutcome outcome = search.Run(Math.Min(share, before + stepsMax - steps));
                steps += search.Steps - before;
                if (outcome == LinearizabilityOutcome.NotLinearizable)
                    return Verdict(outcome, new SmallestBreach<TState, TCall, TAnswer>(model, stepsMax - steps).Find(search), steps);
                if (outcome == LinearizabilityOutcome.Linearizable)
                    open.RemoveAt(i--);
            }
        }
        return open.Count == 0
            ? Verdict<TCall, TAnswer>(LinearizabilityOutcome.Linearizable, [], steps)
            : Verdict(LinearizabilityOutcome.Undecided, open[0].Calls, steps);
    }

    private static LinearizabilityVerdict<TCall, TAnswer> Verdict<TCall, TAnswer>(
        LinearizabilityOutcome outcome, IReadOnlyList<TimedCall<TCall, TAnswer>> offending, long steps) =>
        new() { Outcome = outcome, Offending = offending, Steps = steps };
}
