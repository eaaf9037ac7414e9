namespace RaftKv.Testing.Checkers;

/// <summary>
/// Makes a history that nothing explains smaller, for people to read. It is worth a few times what finding the breach took and no more: when
/// that is used up, the smallest one so far is the answer.
/// </summary>
/// <param name="model">What a correct object does.</param>
/// <param name="stepsMax">Bound on the steps of all attempts together.</param>
internal sealed class SmallestBreach<TState, TCall, TAnswer>(SequentialModel<TState, TCall, TAnswer> model, long stepsMax)
    where TState : IEquatable<TState>
{
    private long _stepsMax;
    private long _attemptMax;
    private long _steps;

    /// <summary>The shortest beginning that nothing explains, without the reads that do not matter.</summary>
    /// <param name="found">The search that ended without an explanation.</param>
    public List<TimedCall<TCall, TAnswer>> Find(LinearizationSearch<TState, TCall, TAnswer> found)
    {
        _stepsMax = Math.Min(stepsMax, 100_000 + (16 * found.Steps));
        // Where one attempt is hard, others may still be easy.
        _attemptMax = 10_000 + (2 * found.Steps);
        IReadOnlyList<TimedCall<TCall, TAnswer>> part = found.Calls;
        // A longer beginning of a history that nothing explains is not explained either, so the shortest is found by halving.
        long[] ends = [.. part.Where(call => !call.IsPending).Select(call => call.Ended).Order()];
        (int good, int bad) = (-1, ends.Length - 1);
        while (bad - good > 1 && _steps < _stepsMax)
        {
            int middle = (good + bad) / 2;
            if (Fails(Until(part, ends[middle])))
                bad = middle;
            else
                good = middle;
        }
        List<TimedCall<TCall, TAnswer>> smallest = Until(part, ends[bad]);
        for (int i = smallest.Count - 1; i >= 0 && _steps < _stepsMax; i--)
        {
            if (!model.IsReadOnly(smallest[i].Call))
                continue;
            List<TimedCall<TCall, TAnswer>> without = [.. smallest[..i], .. smallest[(i + 1)..]];
            if (Fails(without))
                smallest = without;
        }
        return smallest;
    }

    private bool Fails(List<TimedCall<TCall, TAnswer>> calls)
    {
        LinearizationSearch<TState, TCall, TAnswer> search = new(model, calls);
        LinearizabilityOutcome outcome = search.Run(Math.Min(_attemptMax, _stepsMax - _steps));
        _steps += search.Steps;
        return outcome == LinearizabilityOutcome.NotLinearizable;
    }

    // What an observer knew at a moment: later calls are not there, answers that came later are not known.
    private static List<TimedCall<TCall, TAnswer>> Until(IReadOnlyList<TimedCall<TCall, TAnswer>> part, long end) =>
    [
        .. part.Where(call => call.Started <= end).Select(call =>
            call.Ended <= end ? call : new TimedCall<TCall, TAnswer>(call.Call, call.Started, long.MaxValue, default)),
    ];
}
