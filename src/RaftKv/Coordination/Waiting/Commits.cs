using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Runs transactions that write in their first branch only, so that <see cref="WriteOutcome.Applied"/> proves that it ran.</summary>
internal static class Commits
{
    /// <summary>Runs such a transaction.</summary>
    /// <returns>Its result; null if it has succeeded and its response is lost.</returns>
    public static ValueTask<TransactionResult?> TryCommitAsync(
        this IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken = default) =>
        UnlessResponseLostAsync(store.TransactAsync(transaction, cancellationToken));

    /// <inheritdoc cref="TryCommitAsync"/>
    public static async ValueTask<TransactionResult?> UnlessResponseLostAsync(ValueTask<TransactionResult> running)
    {
        try
        {
            return await running.InPlace();
        }
        catch (RaftKvException lost) when (lost.Outcome == WriteOutcome.Applied)
        {
            return null;
        }
    }
}
