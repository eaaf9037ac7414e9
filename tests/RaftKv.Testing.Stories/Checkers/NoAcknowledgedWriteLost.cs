using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>Checks that an acknowledged write permanently remains the change at its revision (Raft 5.4, Leader Completeness).</summary>
internal sealed class NoAcknowledgedWriteLost : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "no acknowledged write is lost";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.RevisionLog;
        List<string> violations = [];
        foreach (HistoryCall call in history.Calls.Where(call => call.Answer is not null && !call.Call.IsReadOnly))
        {
            StoreAnswer response = call.Answer!;
            if (response.Revision < log.First || response.Revision > log.Last)
                continue;
            foreach (StoreStep put in LastPutsPerKey(response.Succeeded ? call.Call.Then : call.Call.Else))
            {
                if (log[response.Revision]?.Changes.Any(change => change.Key == put.Key && change.Value == put.Text) != true)
                    violations.Add($"{call} was acknowledged, but revision {response.Revision} does not hold it.");
            }
        }
        violations.AddRange(history.Events.OfType<MemberState>().GroupBy(state => state.Actor).Select(states => states.Last())
            .Where(state => state.Revision < log.Last)
            .Select(state => $"{state.Actor} ended at revision {state.Revision}, but a watch received revision {log.Last}."));
        long highestAcknowledgedRevision = history.Calls.Max(call => call.Answer?.Revision) ?? 0;
        violations.AddRange(history.Events.OfType<MemberState>().GroupBy(state => state.Actor).Select(states => states.Last())
            .Where(state => state.Revision < highestAcknowledgedRevision)
            .Select(state => $"{state.Actor} ended at revision {state.Revision}, but {highestAcknowledgedRevision} was acknowledged."));
        return violations;
    }

    // If a transaction writes a key several times, only the last write counts.
    private static IEnumerable<StoreStep> LastPutsPerKey(IReadOnlyList<StoreStep> steps) =>
        steps.Where(step => step.Kind is StoreStepKind.Put or StoreStepKind.Delete).GroupBy(step => step.Key)
            .Select(group => group.Last()).Where(step => step.Kind == StoreStepKind.Put);
}
