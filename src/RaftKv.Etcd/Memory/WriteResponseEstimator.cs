using RaftKv.Transactions;

namespace RaftKv.Etcd.Memory;

/// <summary>Estimates the pairs that a write will return, from this member's current state and without reading any value.</summary>
internal static class WriteResponseEstimator
{
    /// <summary>Lists the reads of both branches, including those of previous pairs.</summary>
    public static IReadOnlyList<ResponseRange> ListReads(Transaction transaction)
    {
        List<ResponseRange>? reads = null;
        AddReads(transaction.Success, ref reads);
        AddReads(transaction.Failure, ref reads);
        return reads ?? (IReadOnlyList<ResponseRange>)[];
    }

    /// <summary>Sums the sizes of the pairs. It may stop once the sum has reached <paramref name="bytesMax"/>.</summary>
    public static async ValueTask<long> EstimateBytesAsync(
        KeyValueStore store, IReadOnlyList<ResponseRange> reads, long bytesMax, CancellationToken cancellationToken)
    {
        long bytes = 0;
        int pairsMax = (int)Math.Min(int.MaxValue, bytesMax / ResponseMemoryLimiter.KeyValueOverheadBytes);
        foreach ((KeyRange keys, RangeOptions? given) in reads.TakeWhile(_ => bytes < bytesMax))
        {
            RangeOptions options = new()
            {
                Serializable = true,
                Revision = given?.Revision ?? 0,
                Limit = given is { Limit: > 0 } ? Math.Min(given.Limit, pairsMax) : pairsMax,
                KeysOnly = given is { KeysOnly: true },
                CountOnly = given is { CountOnly: true },
            };
            try
            {
                using RangeReader reader = await store.OpenRangeAsync(keys, options, cancellationToken).ConfigureAwait(false);
                reader.Skim((pair, valueBytes) => bytes += ResponseMemoryLimiter.EstimateBytes(pair) + valueBytes);
            }
            catch (Exception e) when (e is RaftKvException or InvalidRequestException or CompactedException or FutureRevisionException)
            {
                // The write reports the error if it applies. It may not, as for a compacted revision in the branch that is not taken.
            }
        }
        return bytes;
    }

    private static void AddReads(IReadOnlyList<Operation> operations, ref List<ResponseRange>? reads)
    {
        for (int index = 0; index < operations.Count; index++)
        {
            ResponseRange? read = operations[index] switch
            {
                RangeOperation range => new(range.Keys, range.Options),
                PutOperation { ReturnPrevious: true } put => new(KeyRange.Single(put.Key)),
                DeleteOperation { ReturnPrevious: true } delete => new(delete.Keys),
                _ => null,
            };
            if (read is not null)
                (reads ??= []).Add(read);
            if (operations[index] is TransactionOperation nested)
            {
                AddReads(nested.Transaction.Success, ref reads);
                AddReads(nested.Transaction.Failure, ref reads);
            }
        }
    }
}
