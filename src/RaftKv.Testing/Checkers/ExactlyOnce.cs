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
        Dictionary<(string Key, string Value), (int Asked, int Happened)> puts = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string, string) put in Puts(call))
                CollectionsMarshal.GetValueRefOrAddDefault(puts, put, out _).Asked++;
        }
        foreach (HistoryChange change in log.Changes)
        {
            if (change.Value is not null)
                CollectionsMarshal.GetValueRefOrAddDefault(puts, (change.Key, change.Value), out _).Happened++;
        }
        List<string> breaches = [];
        foreach (HistoryCall call in history.Calls)
        {
            foreach ((string Key, string Value) put in Puts(call))
            {
                (int asked, int happened) = puts[put];
                if (asked == 1 && happened > 1)
                    breaches.Add($"{call}: {put.Value} was put {happened} times.");
                else if (asked == 1 && happened == 1 && call.Fate == CallFate.Failed)
                    breaches.Add($"{call}: the call failed, but {put.Value} was written.");
            }
        }
        breaches.AddRange(puts.Where(put => put.Value.Asked == 0)
            .Select(put => $"{put.Key.Value} was put to {put.Key.Key}, but no client requested that write."));
        return breaches;
    }

    // A call with a single step needs no Distinct.
    private static IEnumerable<(string Key, string Value)> Puts(HistoryCall call)
    {
        if (call.Call.Then is [{ } only] && call.Call.Else.Count == 0)
            return only.Kind == StoreStepKind.Put ? [(only.Key, only.Text!)] : [];
        return call.Call.Steps.Where(step => step.Kind == StoreStepKind.Put).Select(step => (step.Key, step.Text!)).Distinct();
    }
}
