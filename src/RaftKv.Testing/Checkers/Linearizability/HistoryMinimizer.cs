namespace RaftKv.Testing.Checkers;

/// <summary>
/// Minimizes a non-linearizable history, so that people can read it. It spends at most a small multiple of the steps that found the violation, and
/// then returns the smallest history so far.
/// </summary>
/// <param name="model">The specification of a correct object.</param>
/// <param name="stepsMax">The total step limit for all attempts.</param>
internal sealed class HistoryMinimizer<TState, TCall, TAnswer>(SequentialModel<TState, TCall, TAnswer> model, long stepsMax)
    where TState : IEquatable<TState>
{
    private long _stepsMax;
    private long _stepsPerAttemptMax;
    private long _steps;

    /// <summary>Returns the shortest non-linearizable prefix, without irrelevant reads.</summary>
    /// <param name="failedSearch">The search that found the violation.</param>
    public List<TimedCall<TCall, TAnswer>> Minimize(LinearizationSearch<TState, TCall, TAnswer> failedSearch)
    {
        _stepsMax = Math.Min(stepsMax, 100_000 + (16 * failedSearch.Steps));
        // Limit each attempt, so that one hard attempt leaves steps for the easy ones.
        _stepsPerAttemptMax = 10_000 + (2 * failedSearch.Steps);
        IReadOnlyList<TimedCall<TCall, TAnswer>> part = failedSearch.Calls;
        // Every extension of a non-linearizable prefix is non-linearizable too, so binary search finds the shortest one.
        long[] endTimes = [.. part.Where(call => !call.IsPending).Select(call => call.Ended).Order()];
        (int good, int bad) = (-1, endTimes.Length - 1);
        while (bad - good > 1 && _steps < _stepsMax)
        {
            int middle = (good + bad) / 2;
            if (IsNotLinearizable(TruncateAt(part, endTimes[middle])))
                bad = middle;
            else
                good = middle;
        }
        List<TimedCall<TCall, TAnswer>> smallest = TruncateAt(part, endTimes[bad]);
        for (int i = smallest.Count - 1; i >= 0 && _steps < _stepsMax; i--)
        {
            if (!model.IsReadOnly(smallest[i].Call))
                continue;
            List<TimedCall<TCall, TAnswer>> candidate = [.. smallest[..i], .. smallest[(i + 1)..]];
            if (IsNotLinearizable(candidate))
                smallest = candidate;
        }
        return smallest;
    }

    private bool IsNotLinearizable(List<TimedCall<TCall, TAnswer>> calls)
    {
        LinearizationSearch<TState, TCall, TAnswer> search = new(model, calls);
        LinearizabilityOutcome outcome = search.Run(Math.Min(_stepsPerAttemptMax, _stepsMax - _steps));
        _steps += search.Steps;
        return outcome == LinearizabilityOutcome.NotLinearizable;
    }

    // Returns the history as of a given time. Later calls are dropped, and calls that end later become pending.
    private static List<TimedCall<TCall, TAnswer>> TruncateAt(IReadOnlyList<TimedCall<TCall, TAnswer>> part, long end) =>
    [
        .. part.Where(call => call.Started <= end).Select(call =>
            call.Ended <= end ? call : new TimedCall<TCall, TAnswer>(call.Call, call.Started, long.MaxValue, default)),
    ];
}
