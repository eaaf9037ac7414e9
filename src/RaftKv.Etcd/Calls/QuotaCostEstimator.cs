using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Calls;

/// <summary>Estimates how much a request adds to the store, as etcd does for its quota check.</summary>
internal static class QuotaCostEstimator
{
    private const int KeyValueOverheadBytes = 256;
    private const int LeaseBytes = 64;

    /// <returns>Bytes; 0 for a request that adds nothing.</returns>
    public static long EstimateAddedBytes(object request) => request switch
    {
        PutRequest put => KeyValueOverheadBytes + put.Key.Length + put.Value.Length,
        TxnRequest transaction => Math.Max(transaction.Success.Sum(EstimateAddedBytes), transaction.Failure.Sum(EstimateAddedBytes)),
        RequestOp { RequestPut: { } put } => EstimateAddedBytes(put),
        RequestOp { RequestTxn: { } nested } => EstimateAddedBytes(nested),
        LeaseGrantRequest => LeaseBytes,
        _ => 0,
    };
}
