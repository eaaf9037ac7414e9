using RaftKv.Etcd.Wire;

namespace RaftKv;

/// <summary>What client and server agree on about writes in sessions, beyond writes.proto.</summary>
internal static class SessionWrites
{
    /// <summary>How many writes of one session may be under way.</summary>
    public const int SlotsMax = 16 * 1024;

    /// <summary>The most writes in one message of a stream.</summary>
    public const int BatchWritesMax = 256;

    /// <summary>The largest message of a stream.</summary>
    public const int BatchBytesMax = 64 * 1024;

    /// <summary>Whether the answer has no pairs. Others may be of any size, and need a call of their own, with its memory and limits.</summary>
    public static bool HasSmallAnswer(SessionWrite write) => write.RequestCase switch
    {
        SessionWrite.RequestOneofCase.Put => !write.Put.PrevKv,
        SessionWrite.RequestOneofCase.DeleteRange => !write.DeleteRange.PrevKv,
        SessionWrite.RequestOneofCase.Txn => HasSmallAnswer(write.Txn),
        _ => false,
    };

    private static bool HasSmallAnswer(TxnRequest transaction) => transaction.Success.Concat(transaction.Failure).All(static operation =>
        operation is { RequestPut.PrevKv: false } or { RequestDeleteRange.PrevKv: false }
        || (operation.RequestTxn is { } nested && HasSmallAnswer(nested)));
}
