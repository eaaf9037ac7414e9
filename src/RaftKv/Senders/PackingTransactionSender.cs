using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Sends a transaction in which each queue item must count as one operation, although it has several writes.</summary>
/// <remarks>
/// A nested transaction may have only as many operations as its parent leaves unused. So the operations of a full branch are packed into a few
/// nested transactions, which changes neither their order nor their results.
/// </remarks>
internal static class PackingTransactionSender
{
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<TransactionResult> SendAsync(IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken)
    {
        Compare[] compares = [.. transaction.Compares];
        try
        {
            Transaction unpacked = new(compares, [.. transaction.Success], [.. transaction.Failure]) { MayNeedPacking = false };
            return await store.TransactAsync(unpacked, cancellationToken).InPlace();
        }
        catch (InvalidRequestException refusal) when (refusal.Error == RequestError.TooManyOperations)
        {
            // Only the store knows its limit.
            return await SendPackedAsync(store, transaction, cancellationToken).InPlace();
        }
    }

    private static async ValueTask<TransactionResult> SendPackedAsync(
        IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken)
    {
        try
        {
            Transaction packed = new([.. transaction.Compares], Pack(transaction.Success), Pack(transaction.Failure));
            TransactionResult result = await store.TransactAsync(packed, cancellationToken).InPlace();
            return new TransactionResult
            {
                Revision = result.Revision,
                Succeeded = result.Succeeded,
                Results = [.. result.Results.SelectMany(static pack => ((TransactionResult)pack).Results)],
            };
        }
        catch (InvalidRequestException refusal) when (refusal.Error == RequestError.TooManyOperations)
        {
            // The store's message counts the packs, which the caller has never seen.
            throw new InvalidRequestException(refusal.Error,
                $"The transaction has {Math.Max(transaction.Success.Count, transaction.Failure.Count)} operations and {transaction.Compares.Count} "
                + "conditions. With the nested writes of its queue items, that is more than the store allows. Split the transaction, or raise "
                + "TransactionOperationsMax (--max-txn-ops).");
        }
    }

    private static Operation[] Pack(IReadOnlyList<Operation> branch) =>
        [.. branch.Chunk((int)Math.Sqrt(branch.Count) + 1).Select(static pack => Operation.Nested(new Transaction([], pack, [])))];
}
