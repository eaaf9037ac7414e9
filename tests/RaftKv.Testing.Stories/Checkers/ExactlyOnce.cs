using System.Runtime.InteropServices;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that an acknowledged write is applied exactly once, a failed write never, and a write with an unknown outcome at most once (Raft 8 and
/// thesis 6.3). It checks the values that only one call puts.
/// </summary>
internal sealed class ExactlyOnce : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "a write happens exactly once";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.RevisionLog;
        Dictionary<(string Key, string Value), (int Requested, int Happened)> countsByPut = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string, string) put in PutsOf(call))
                CollectionsMarshal.GetValueRefOrAddDefault(countsByPut, put, out _).Requested++;
        }
        foreach (HistoryChange change in log.Changes)
        {
            if (change.Value is not null)
                CollectionsMarshal.GetValueRefOrAddDefault(countsByPut, (change.Key, change.Value), out _).Happened++;
        }
        List<string> violations = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string Key, string Value) put in PutsOf(call))
            {
                (int requestedCount, int appliedCount) = countsByPut[put];
                if (requestedCount == 1 && appliedCount > 1)
                    violations.Add($"{call}: {put.Value} was put {appliedCount} times.");
                else if (requestedCount == 1 && appliedCount == 1 && call.Fate == CallFate.Failed)
                    violations.Add($"{call}: the call failed, but {put.Value} was written.");
            }
        }
        violations.AddRange(countsByPut.Where(put => put.Value.Requested == 0)
            .Select(put => $"{put.Key.Value} was put to {put.Key.Key}, but no client requested that write."));
        return violations;
    }

    // A call with a single step needs no Distinct.
    private static IEnumerable<(string Key, string Value)> PutsOf(HistoryCall call)
    {
        if (call.Call.Then is [{ } onlyStep] && call.Call.Else.Count == 0)
            return onlyStep.Kind == StoreStepKind.Put ? [(onlyStep.Key, onlyStep.Text!)] : [];
        return call.Call.Steps.Where(step => step.Kind == StoreStepKind.Put).Select(step => (step.Key, step.Text!)).Distinct();
    }
}
