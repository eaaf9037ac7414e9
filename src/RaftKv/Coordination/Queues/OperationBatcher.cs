using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>Runs independent operations in their order, with as many in each transaction as the store allows. Not thread-safe.</summary>
internal sealed class OperationBatcher(IKeyValueStore store)
{
    // This leaves room for nested operations within the default limit.
    private int _batchSize = 112;

    public static bool IsTooLarge(InvalidRequestException error) => error.Error is RequestError.TooManyOperations or RequestError.RequestTooLarge;

    public async ValueTask<List<RangeResult>> ReadAsync(IEnumerable<Operation> reads, CancellationToken cancellationToken)
    {
        List<RangeResult> results = [];
        await RunAsync([.. reads], async batch => results.AddRange(
            (await store.TransactAsync(Transaction.Always(batch), cancellationToken).InPlace()).Results.Cast<RangeResult>())).InPlace();
        return results;
    }

    /// <summary>Commits nested transactions, and returns how many have succeeded. If a response is lost, all of its batch count.</summary>
    public async ValueTask<long> CommitAsync(IEnumerable<Operation> changes, CancellationToken cancellationToken)
    {
        long count = 0;
        await RunAsync([.. changes], async batch => count += (await store.TryCommitAsync(Transaction.Always(batch), cancellationToken).InPlace())
            ?.Results.Count(static result => result is TransactionResult { Succeeded: true }) ?? batch.Length).InPlace();
        return count;
    }

    private async ValueTask RunAsync(Operation[] operations, Func<Operation[], ValueTask> send)
    {
        for (int start = 0; start < operations.Length;)
        {
            Operation[] batch = operations[start..Math.Min(operations.Length, start + _batchSize)];
            try
            {
                await send(batch).InPlace();
                start += batch.Length;
            }
            catch (InvalidRequestException error) when (IsTooLarge(error) && batch.Length > 1)
            {
                _batchSize = batch.Length / 2;
            }
        }
    }
}
