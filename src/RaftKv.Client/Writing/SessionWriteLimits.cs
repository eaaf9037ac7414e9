using RaftKv.Etcd.Wire;

namespace RaftKv;

/// <summary>The limits for session writes that client and server share, in addition to writes.proto.</summary>
internal static class SessionWriteLimits
{
    /// <summary>The maximum number of writes in flight in one session.</summary>
    public const int InFlightWritesPerSessionMax = 16 * 1024;

    /// <summary>The maximum number of writes in one stream message.</summary>
    public const int BatchWritesMax = 256;

    /// <summary>The header of a lease grant that may use the reserve, like a write with <see cref="SessionWrite.UsesReserve"/>.</summary>
    public const string UseSpaceReserveHeaderName = "raftkv-reserve";

    /// <summary>The header of a lease grant whose ID is random. No earlier write refers to that lease, so the grant need not wait for them.</summary>
    public const string RandomLeaseIdHeaderName = "raftkv-random-id";

    /// <summary>The header of a hold's renewal, with the create revisions of the holder's keys. The leader checks that they still exist.</summary>
    public const string HeldKeysHeaderName = "raftkv-held-keys";

    /// <summary>The time to live in the response to such a renewal, if the lease exists but one of the keys is gone.</summary>
    public const long TtlForMissingHoldKey = -2;

    /// <summary>The maximum size of a stream message.</summary>
    public const int BatchBytesMax = 64 * 1024;

    /// <summary>
    /// Whether the response contains no key-value pairs. Other responses can be large, so they need a separate call with its own memory limits.
    /// </summary>
    public static bool ReturnsNoKeyValues(SessionWrite write) => write.RequestCase switch
    {
        SessionWrite.RequestOneofCase.Put => !write.Put.PrevKv,
        SessionWrite.RequestOneofCase.DeleteRange => !write.DeleteRange.PrevKv,
        SessionWrite.RequestOneofCase.Txn => ReturnsNoKeyValues(write.Txn),
        _ => false,
    };

    private static bool ReturnsNoKeyValues(TxnRequest transaction) => transaction.Success.Concat(transaction.Failure).All(static operation =>
        operation is { RequestPut.PrevKv: false } or { RequestDeleteRange.PrevKv: false }
        || (operation.RequestTxn is { } nested && ReturnsNoKeyValues(nested)));
}
