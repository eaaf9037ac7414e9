using System.Globalization;
using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that transfers between accounts never change their total, in any read, at any revision or on any member (Raft thesis 6.3).
/// </summary>
/// <param name="prefix">The key prefix of the accounts. Their values are integers, and a missing account counts as zero.</param>
/// <param name="total">The sum.</param>
internal sealed class TransferSum(string prefix, long total) : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "transfers keep the sum";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        List<string> violations = [];
        foreach (HistoryCall call in history.Calls.Where(call => call.Answer is not null))
        {
            foreach ((StoreStep step, string result) in call.Call.Then.Zip(call.Answer!.Results))
            {
                if (step.Kind == StoreStepKind.Range && step.Covers(prefix) && call.Answer.Succeeded)
                    CheckTotalBalance(StoreAnswer.Pairs(result), $"{call}", violations);
            }
        }
        foreach (MemberState state in history.Events.OfType<MemberState>())
            CheckTotalBalance(state.Pairs, $"{state.Actor} at revision {state.Revision}", violations);
        RevisionLog log = history.RevisionLog;
        StoreModelState currentState = StoreModelState.Empty;
        for (long revision = log.First; log.IsComplete && revision <= log.Last; revision++)
        {
            StoreModelState stateBefore = currentState;
            foreach (HistoryChange change in log[revision]?.Changes ?? [])
                currentState = IsAccount(change.Key) ? currentState.With(change.Key, change.Value) : currentState;
            if (!ReferenceEquals(currentState, stateBefore))
                CheckTotalBalance(currentState.Pairs, $"revision {revision}", violations);
        }
        return violations;
    }

    // A state without any account is skipped, because the accounts are not created yet.
    private void CheckTotalBalance(IReadOnlyList<KeyValuePair<string, string>> pairs, FormattableString context, List<string> violations)
    {
        (long sum, bool hasAccounts) = (0, false);
        foreach ((string key, string balance) in pairs)
        {
            if (!IsAccount(key))
                continue;
            sum += long.Parse(balance, CultureInfo.InvariantCulture);
            hasAccounts = true;
        }
        if (hasAccounts && sum != total)
            violations.Add($"{context.ToString(CultureInfo.InvariantCulture)} shows the sum {sum} instead of {total}.");
    }

    private bool IsAccount(string key) => key.StartsWith(prefix, StringComparison.Ordinal);
}
