using System.Globalization;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that a counter includes every acknowledged increment exactly once, and each increment with an unknown outcome at most once (Raft thesis
/// 6.3).
/// </summary>
/// <param name="prefix">The key prefix of the counters.</param>
public sealed class CounterTotal(string prefix) : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "counters count what was acknowledged";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<string> breaches = [];
        foreach (IGrouping<string, HistoryCall> counter in history.Calls.Where(IsRaise).GroupBy(call => call.Call.Then[0].Key))
        {
            int sure = counter.Count(call => call.Answer is { Succeeded: true });
            int unsure = counter.Count(call => call.Fate == CallFate.Unknown);
            foreach (MemberState state in history.Events.OfType<MemberState>())
            {
                string text = state.Pairs.FirstOrDefault(pair => pair.Key == counter.Key).Value ?? "0";
                long total = long.Parse(text, CultureInfo.InvariantCulture);
                if (total < sure || total > sure + unsure)
                    breaches.Add(
                        $"{state.Actor} has {total} in {counter.Key}, but {sure} increments were acknowledged and {unsure} have an unknown outcome.");
            }
        }
        return breaches;
    }

    private bool IsRaise(HistoryCall call) => call.Call is { IsTransaction: true, Then: [{ Kind: StoreStepKind.Put } put] }
        && put.Key.StartsWith(prefix, StringComparison.Ordinal);
}
