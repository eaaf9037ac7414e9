namespace RaftKv;

/// <summary>Decides what a failure of the store means for work that runs for long.</summary>
internal static class TransientFailureClassifier
{
    /// <summary>Whether a retry may succeed. A compacted revision or an expired lease concerns only its caller, who can start again.</summary>
    public static bool IsTransient(Exception failure) =>
        IsOutage(failure) || failure is CompactedException or RaftKvException { Error: RaftKvError.LeaseNotFound };

    /// <summary>Whether the whole store is unavailable for now. A client outlives a stopped server, which restarts or is replaced.</summary>
    public static bool IsOutage(Exception failure) => failure is RaftKvException { IsServerFailure: true } or RaftKvException
    {
        Error: RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Repairing or RaftKvError.NoSpace
            or RaftKvError.NotOpen or RaftKvError.FormatNotActive,
    };

    /// <summary>Whether a failed keep-alive is final. After any other failure, a later one may still renew the lease.</summary>
    public static bool IsLeaseLost(Exception failure) => failure is RaftKvException { Error: RaftKvError.LeaseNotFound } || IsStoreClosed(failure);

    /// <summary>Whether the client was disposed or the embedded member has stopped, so that no request will succeed again.</summary>
    public static bool IsStoreClosed(Exception failure) => failure is ObjectDisposedException
        or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed, IsServerFailure: false };
}
