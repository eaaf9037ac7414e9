using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Runs transactions that write only in their success branch, so that <see cref="WriteOutcome.Applied"/> proves success.</summary>
internal static class CommitExtensions
{
    /// <summary>Runs such a transaction.</summary>
    /// <returns>The result, or null if the transaction succeeded but its response was lost.</returns>
    public static ValueTask<TransactionResult?> TryCommitAsync(
        this IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken = default) =>
        NullIfResponseLostAsync(store.TransactAsync(transaction, cancellationToken));

    /// <inheritdoc cref="TryCommitAsync"/>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public static async ValueTask<TransactionResult?> NullIfResponseLostAsync(ValueTask<TransactionResult> pendingResult)
    {
        try
        {
            return await pendingResult.InPlace();
        }
        catch (RaftKvException lostResponseError) when (lostResponseError.Outcome == WriteOutcome.Applied)
        {
            return null;
        }
    }
}
