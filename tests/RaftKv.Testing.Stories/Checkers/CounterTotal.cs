using System.Globalization;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that a counter includes every acknowledged increment exactly once, and each increment with an unknown outcome at most once (Raft thesis
/// 6.3).
/// </summary>
/// <param name="prefix">The key prefix of the counters.</param>
internal sealed class CounterTotal(string prefix) : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "counters count what was acknowledged";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<string> violations = [];
        foreach (IGrouping<string, HistoryCall> counterIncrements in history.Calls.Where(IsIncrement).GroupBy(call => call.Call.Then[0].Key))
        {
            int acknowledgedCount = counterIncrements.Count(call => call.Answer is { Succeeded: true });
            int unknownOutcomeCount = counterIncrements.Count(call => call.Fate == CallFate.Unknown);
            foreach (MemberState state in history.Events.OfType<MemberState>())
            {
                string text = state.Pairs.FirstOrDefault(pair => pair.Key == counterIncrements.Key).Value ?? "0";
                long total = long.Parse(text, CultureInfo.InvariantCulture);
                if (total < acknowledgedCount || total > acknowledgedCount + unknownOutcomeCount)
                {
                    violations.Add(
                        $"{state.Actor} has {total} in {counterIncrements.Key}, but {acknowledgedCount} increments were acknowledged "
                        + $"and {unknownOutcomeCount} have an unknown outcome.");
                }
            }
        }
        return violations;
    }

    private bool IsIncrement(HistoryCall call) =>
        call.Call is { IsTransaction: true, Then: [{ Kind: StoreStepKind.Put } put] } && put.Key.StartsWith(prefix, StringComparison.Ordinal);
}
