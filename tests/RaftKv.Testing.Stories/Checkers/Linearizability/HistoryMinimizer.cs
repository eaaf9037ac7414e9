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
    private long _stepCount;

    /// <summary>Returns the shortest non-linearizable prefix, without irrelevant reads.</summary>
    /// <param name="failedSearch">The search that found the violation.</param>
    public List<TimedCall<TCall, TAnswer>> Minimize(LinearizationSearch<TState, TCall, TAnswer> failedSearch)
    {
        _stepsMax = Math.Min(stepsMax, 100_000 + (16 * failedSearch.StepCount));
        // Limit each attempt, so that one hard attempt leaves steps for the easy ones.
        _stepsPerAttemptMax = 10_000 + (2 * failedSearch.StepCount);
        IReadOnlyList<TimedCall<TCall, TAnswer>> partitionCalls = failedSearch.Calls;
        // Every extension of a non-linearizable prefix is non-linearizable too, so binary search finds the shortest one.
        long[] endTimes = [.. partitionCalls.Where(call => !call.IsPending).Select(call => call.Ended).Order()];
        (int passingIndex, int failingIndex) = (-1, endTimes.Length - 1);
        while (failingIndex - passingIndex > 1 && _stepCount < _stepsMax)
        {
            int middle = (passingIndex + failingIndex) / 2;
            if (IsNotLinearizable(TruncateAt(partitionCalls, endTimes[middle])))
                failingIndex = middle;
            else
                passingIndex = middle;
        }
        List<TimedCall<TCall, TAnswer>> smallestFailingHistory = TruncateAt(partitionCalls, endTimes[failingIndex]);
        for (int i = smallestFailingHistory.Count - 1; i >= 0 && _stepCount < _stepsMax; i--)
        {
            if (!model.IsReadOnly(smallestFailingHistory[i].Call))
                continue;
            List<TimedCall<TCall, TAnswer>> candidate = [.. smallestFailingHistory[..i], .. smallestFailingHistory[(i + 1)..]];
            if (IsNotLinearizable(candidate))
                smallestFailingHistory = candidate;
        }
        return smallestFailingHistory;
    }

    private bool IsNotLinearizable(List<TimedCall<TCall, TAnswer>> calls)
    {
        LinearizationSearch<TState, TCall, TAnswer> search = new(model, calls);
        LinearizabilityOutcome outcome = search.Run(Math.Min(_stepsPerAttemptMax, _stepsMax - _stepCount));
        _stepCount += search.StepCount;
        return outcome == LinearizabilityOutcome.NotLinearizable;
    }

    // Returns the history as of a given time. Later calls are dropped, and calls that end later become pending.
    private static List<TimedCall<TCall, TAnswer>> TruncateAt(IReadOnlyList<TimedCall<TCall, TAnswer>> partitionCalls, long endTime) =>
    [
        .. partitionCalls.Where(call => call.Started <= endTime).Select(call =>
            call.Ended <= endTime ? call : new TimedCall<TCall, TAnswer>(call.Call, call.Started, long.MaxValue, default)),
    ];
}
