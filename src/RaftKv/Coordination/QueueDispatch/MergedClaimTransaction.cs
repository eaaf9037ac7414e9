using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Commits a claim and completions in one transaction, in which each keeps its own conditions and its own result.</summary>
internal static class MergedClaimTransaction
{
    /// <summary>Sets the outcome of every completion, even if the call fails.</summary>
    /// <returns>The claim's result, or null if the transaction has run but its response was lost.</returns>
    public static async ValueTask<TransactionResult?> TryCommitAsync(IKeyValueStore store, Transaction claim, OfferedCompletion[] completions)
    {
        bool isGated = completions is [{ GatesClaim: true }];
        Transaction merged = isGated
            ? completions[0].Transaction.Then(Operation.Nested(claim))
            : new([], [.. completions.Select(static completion => Operation.Nested(completion.Transaction)), Operation.Nested(claim)], []);
        TransactionResult? result;
        try
        {
            result = await store.TryCommitAsync(merged).InPlace();
        }
        catch (Exception failure)
        {
            Array.ForEach(completions, completion => completion.SetFailure(failure));
            throw;
        }
        for (int i = 0; i < completions.Length; i++)
            completions[i].SetOutcome(OutcomeOf(isGated ? result : (TransactionResult?)result?.Results[i]));
        // etcd reports no revision in a nested result.
        return result is { Succeeded: true, Results: [.., TransactionResult claimResult] }
            ? new TransactionResult { Succeeded = claimResult.Succeeded, Results = claimResult.Results, Revision = result.Revision }
            : result;
    }

    private static MergeOutcome OutcomeOf(TransactionResult? part) =>
        part is null ? MergeOutcome.ResponseLost : part.Succeeded ? MergeOutcome.Completed : MergeOutcome.NotCompleted;
}
