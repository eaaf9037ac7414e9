using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Calls;

/// <summary>Estimates how much a request adds to the store, as etcd does for its quota check.</summary>
internal static class QuotaCostEstimator
{
    private const int PairOverheadBytes = 256;
    private const int LeaseBytes = 64;

    /// <returns>Bytes; 0 for a request that adds nothing.</returns>
    public static long Cost(object request) => request switch
    {
        PutRequest put => PairOverheadBytes + put.Key.Length + put.Value.Length,
        TxnRequest transaction => Math.Max(transaction.Success.Sum(Cost), transaction.Failure.Sum(Cost)),
        RequestOp { RequestPut: { } put } => Cost(put),
        RequestOp { RequestTxn: { } nested } => Cost(nested),
        LeaseGrantRequest => LeaseBytes,
        _ => 0,
    };
}
