using System.Runtime.InteropServices;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that an acknowledged write is applied exactly once, a failed write never, and a write with an unknown outcome at most once (Raft 8 and
/// thesis 6.3). It checks the values that only one call puts.
/// </summary>
public sealed class ExactlyOnce : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "a write happens exactly once";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.Revisions;
        Dictionary<(string Key, string Value), (int Requested, int Happened)> puts = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string, string) put in Puts(call))
                CollectionsMarshal.GetValueRefOrAddDefault(puts, put, out _).Requested++;
        }
        foreach (HistoryChange change in log.Changes)
        {
            if (change.Value is not null)
                CollectionsMarshal.GetValueRefOrAddDefault(puts, (change.Key, change.Value), out _).Happened++;
        }
        List<string> violations = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string Key, string Value) put in Puts(call))
            {
                (int requested, int applied) = puts[put];
                if (requested == 1 && applied > 1)
                    violations.Add($"{call}: {put.Value} was put {applied} times.");
                else if (requested == 1 && applied == 1 && call.Fate == CallFate.Failed)
                    violations.Add($"{call}: the call failed, but {put.Value} was written.");
            }
        }
        violations.AddRange(puts.Where(put => put.Value.Requested == 0)
            .Select(put => $"{put.Key.Value} was put to {put.Key.Key}, but no client requested that write."));
        return violations;
    }

    // A call with a single step needs no Distinct.
    private static IEnumerable<(string Key, string Value)> Puts(HistoryCall call)
    {
        if (call.Call.Then is [{ } only] && call.Call.Else.Count == 0)
            return only.Kind == StoreStepKind.Put ? [(only.Key, only.Text!)] : [];
        return call.Call.Steps.Where(step => step.Kind == StoreStepKind.Put).Select(step => (step.Key, step.Text!)).Distinct();
    }
}
