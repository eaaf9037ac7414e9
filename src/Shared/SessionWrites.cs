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

    /// <summary>The text of a write's status when it was not run, because its session is not there or cannot be used for it.</summary>
    public const string NoSession = "raftkv: the session of the write is not known";

    /// <summary>The text of a write's status when it was sent again, had happened, and its answer was not kept.</summary>
    public const string AnswerNotKept =
        "raftkv: the write has run, but its answer was too large to be kept; a transaction may have taken either branch";

    /// <summary>The text of a write's status when it was refused for the size of its answer.</summary>
    public const string AnswerTooLarge = "raftkv: the answer would be too large; nothing was changed";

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
