using RaftKv.Transactions;

namespace RaftKv;

/// <summary>The status texts by which a server reports the outcome of a remote write. Clients match them exactly, so none may change.</summary>
internal static class WriteStatusMessages
{
    /// <summary>The write was not run, because its session is unknown or cannot be used for it.</summary>
    public const string UnknownSession = "raftkv: the session of the write is not known";

    /// <summary>The write has run and its response is lost.</summary>
    public const string ResponseNotKept =
        "raftkv: the write has run, but its answer was too large to be kept; a transaction may have taken either branch";

    /// <summary>The write was refused because of the size of its response.</summary>
    public const string ResponseTooLarge = "raftkv: the answer would be too large; nothing was changed";

    /// <summary>The transaction has changed the store and its response is lost.</summary>
    public const string ResponseLostStoreChanged = "raftkv: the transaction has changed the store, but its response was too large to keep";

    /// <summary>The write has changed nothing and its response is lost. It may be sent again under a new sequence number.</summary>
    public const string ResponseLostStoreUnchanged =
        "raftkv: the write has changed nothing, and its response was too large to keep; send it as a new write";

    /// <summary>The transaction has run, and both its response and its effect are lost.</summary>
    public const string ResponseLostBranchUnknown =
        "raftkv: the transaction has run, but its response was too large to keep; it may have taken either branch";

    /// <summary>etcd's status for an overloaded server.</summary>
    public const string TooManyRequests = "etcdserver: too many requests";

    /// <summary>A server that cannot write its log since its start rejects every request with this status.</summary>
    public const string LogFullAtStart = "raftkv: the disk has no space for the log, so this member cannot start to serve; free disk space";

    /// <summary>A witness rejects every request with this status.</summary>
    public const string UnsupportedOnWitness = "etcdserver: rpc not supported for witness: it stores no data; use another member";

    /// <summary>The status for a write in a session that failed with <see cref="RaftKvError.AnswerTooLarge"/>.</summary>
    public static string ForLostResponse(RaftKvException failure, Operation write) => failure.Outcome switch
    {
        WriteOutcome.Applied => write is TransactionOperation ? ResponseLostStoreChanged : ResponseNotKept,
        WriteOutcome.Unknown => ResponseLostBranchUnknown,
        _ => failure.InnerException is RaftKvException { Error: RaftKvError.Busy } ? ResponseLostStoreUnchanged : ResponseTooLarge,
    };

    /// <summary>
    /// Returns the error to report through the etcd API. Clients treat most etcd errors as proof that nothing was written. A write that may have been
    /// applied is therefore reported as a timeout, except for the three errors that are passed through.
    /// </summary>
    public static RaftKvError ErrorToReport(RaftKvException failure) =>
        failure.Outcome == WriteOutcome.NotApplied || failure.Error is RaftKvError.NoLeader or RaftKvError.Stopped or RaftKvError.AnswerTooLarge
            ? failure.Error
            : RaftKvError.Timeout;
}
