using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>Checks that the values that clients saw are linearizable (Herlihy and Wing 1990; Raft thesis 6.3 and 6.4).</summary>
/// <param name="stepsMax">
/// The step limit of the search; default 2 million. An undecided history is not a violation, but is counted in <see cref="Undecided"/>.
/// </param>
internal sealed class LinearizableCalls(long stepsMax = 2_000_000) : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "the calls are linearizable";

    /// <summary>The number of histories that were neither proved nor refuted within the step limit.</summary>
    public long Undecided { get; private set; }

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        LinearizabilityVerdict<StoreCall, StoreAnswer> verdict = Judge(history, stepsMax);
        if (verdict.Outcome == LinearizabilityOutcome.Undecided)
            Undecided++;
        return verdict.Outcome == LinearizabilityOutcome.NotLinearizable ? [$"nothing explains\n{verdict}"] : [];
    }

    /// <summary>Checks a history, and returns the verdict with any counterexample.</summary>
    public static LinearizabilityVerdict<StoreCall, StoreAnswer> Judge(History history, long stepsMax = 20_000_000)
    {
        ArgumentNullException.ThrowIfNull(history);
        HistoryCall[] calls = [.. history.Calls.Where(call => call.Fate != CallFate.Failed && call.Call.IsLinearizable)];
        return LinearizabilityChecker.Check(
            new StoreModel(calls.Select(call => call.Call)), calls.Select(ToTimedCall), stepsMax);
    }

    private static TimedCall<StoreCall, StoreAnswer> ToTimedCall(HistoryCall call) =>
        new(call.Call, call.Started, call.Fate == CallFate.Unknown ? long.MaxValue : call.Ended, call.Answer);
}
