using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>
/// Sends a transaction together with its <see cref="PutOperation.OptionalPut"/>s, such as the trace contexts of queue items. They change neither the
/// transaction's results nor whether the store accepts it.
/// </summary>
internal static class OptionalPutSender
{
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public static async ValueTask<TransactionResult> SendAsync(IKeyValueStore store, Transaction transaction, CancellationToken cancellationToken)
    {
        try
        {
            Transaction extendedTransaction = Rebuild(transaction, addsOptionalPuts: true);
            return RemoveOptionalResults(transaction, await store.TransactAsync(extendedTransaction, cancellationToken).InPlace());
        }
        catch (Exception refusal) when (refusal is InvalidRequestException
            or RaftKvException { Error: RaftKvError.TooLarge or RaftKvError.AccessDenied, Outcome: WriteOutcome.NotApplied })
        {
            // Only the store knows its limits. If the optional puts were not the cause, this fails in the same way.
            return await store.TransactAsync(Rebuild(transaction, addsOptionalPuts: false), cancellationToken).InPlace();
        }
    }

    private static Transaction Rebuild(Transaction transaction, bool addsOptionalPuts)
    {
        return new Transaction([.. transaction.Compares], RebuildBranch(transaction.Success), RebuildBranch(transaction.Failure));

        // The optional puts come last, so the other results keep their positions.
        Operation[] RebuildBranch(IReadOnlyList<Operation> operations) =>
        [
            .. operations.Select(operation => operation switch
            {
                PutOperation { OptionalPut: not null } put => Operation.Put(put.Key, put.Value),
                TransactionOperation { Transaction: { OptionalPutDepth: > 0 } nested } => Operation.Nested(Rebuild(nested, addsOptionalPuts)),
                _ => operation,
            }),
            .. operations.Select(operation => addsOptionalPuts ? (operation as PutOperation)?.OptionalPut : null).OfType<Operation>(),
        ];
    }

    private static TransactionResult RemoveOptionalResults(Transaction transaction, TransactionResult result) => new()
    {
        Revision = result.Revision,
        Succeeded = result.Succeeded,
        Results = [.. (result.Succeeded ? transaction.Success : transaction.Failure).Zip(result.Results, static (operation, operationResult) =>
            operation is TransactionOperation { Transaction: { OptionalPutDepth: > 0 } nested }
                ? RemoveOptionalResults(nested, (TransactionResult)operationResult)
                : operationResult)],
    };
}
