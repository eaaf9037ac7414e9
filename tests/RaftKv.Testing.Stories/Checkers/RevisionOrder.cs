using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that revisions never decrease in real time, and that every response matches the watched changes up to its revision (Raft thesis 6.4). It
/// covers serializable and historical reads too, and takes linear time.
/// </summary>
internal sealed class RevisionOrder : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "the revisions explain every answer";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.RevisionLog;
        List<string> violations = [.. CheckRealTimeOrder(history)];
        if (!log.IsComplete)
            return violations;
        HistoryCall[] completedCalls =
        [
            .. history.Calls.Where(call => call.Answer is not null && RevisionObservedBy(call) <= log.Last).OrderBy(RevisionObservedBy),
        ];
        StoreModel model = new(history.Calls.Select(call => call.Call));
        StoreModelState state = model.Initial;
        long revision = 1;
        foreach (HistoryCall call in completedCalls)
        {
            for (; revision < RevisionObservedBy(call); revision++)
                state = ApplyChanges(state, log[revision + 1]!.Value.Changes);
            model.Apply(state, call.Call, out StoreAnswer expectedResponse);
            if (!expectedResponse.Agrees(call.Answer!))
                violations.Add($"{call}: at revision {revision} the correct response is {string.Join(' ', expectedResponse.Results)}.");
        }
        return violations;
    }

    // A write is checked against the state just before its revision, and a read against the state at its revision.
    private static long RevisionObservedBy(HistoryCall call)
    {
        if (call.Call.AtRevision > 0)
            return call.Call.AtRevision;
        StoreAnswer response = call.Answer!;
        return CreatedNewRevision(call) ? response.Revision - 1 : response.Revision;
    }

    // A transaction whose branch changed nothing has no revision of its own.
    private static bool CreatedNewRevision(HistoryCall call)
    {
        IReadOnlyList<StoreStep> steps = call.Answer!.Succeeded ? call.Call.Then : call.Call.Else;
        return steps.Zip(call.Answer.Results).Any(step =>
            step.First.Kind == StoreStepKind.Put || (step.First.Kind == StoreStepKind.Delete && step.Second != "0"));
    }

    private static StoreModelState ApplyChanges(StoreModelState state, IReadOnlyList<HistoryChange> changes)
    {
        foreach (HistoryChange change in changes)
            state = state.With(change.Key, change.Value);
        return state;
    }

    private static IEnumerable<string> CheckRealTimeOrder(History history)
    {
        // Sweep the starts and ends in order, tracking the highest revision that was returned before each call began.
        HistoryCall[] callsSortedByEndTime = [.. history.Calls.Where(call => call.Answer is not null).OrderBy(call => call.Ended)];
        (long newestRevision, HistoryCall? newestCall, int endedCount) = (0L, null, 0);
        foreach (HistoryCall call in history.Calls.Where(call => call.Answer is not null && call.Call.IsLinearizable))
        {
            for (; endedCount < callsSortedByEndTime.Length && callsSortedByEndTime[endedCount].Ended < call.Started; endedCount++)
            {
                if (callsSortedByEndTime[endedCount].Answer!.Revision > newestRevision)
                    (newestRevision, newestCall) = (callsSortedByEndTime[endedCount].Answer!.Revision, callsSortedByEndTime[endedCount]);
            }
            long minRevision = CreatedNewRevision(call) ? newestRevision + 1 : newestRevision;
            if (call.Answer!.Revision < minRevision)
                yield return $"{call} began after revision {newestRevision} had been returned to {newestCall}.";
        }
        foreach (IGrouping<long, HistoryCall> writesAtRevision in callsSortedByEndTime.Where(CreatedNewRevision)
            .GroupBy(call => call.Answer!.Revision))
        {
            if (writesAtRevision.Count() > 1)
                yield return $"revision {writesAtRevision.Key} was given to {string.Join(" and to ", writesAtRevision)}.";
        }
    }
}
