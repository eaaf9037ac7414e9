using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>Decides what a failure of the store means for work that runs for long.</summary>
internal static class TransientFailureClassifier
{
    // The exceptions are marked and not wrapped, because callers catch their decorators' own types.
    private static readonly ConditionalWeakTable<Exception, object?> DecoratorFailures = [];

    public static void MarkAsDecoratorFailure(Exception failure) => DecoratorFailures.TryAdd(failure, null);

    /// <summary>Whether a decorator threw an exception of its own. The request's outcome is then unknown.</summary>
    public static bool IsDecoratorFailure(Exception failure) => DecoratorFailures.TryGetValue(failure, out _);

    /// <summary>Whether a valid request has failed, in the store or on the way to it.</summary>
    public static bool IsRequestFailure(Exception failure) => failure is RaftKvException or ObjectDisposedException || IsDecoratorFailure(failure);

    /// <summary>Whether a retry may succeed. A compacted revision or an expired lease concerns only its caller, who can start again.</summary>
    public static bool IsTransient(Exception failure) =>
        IsOutage(failure) || failure is CompactedException or RaftKvException { Error: RaftKvError.LeaseNotFound } || IsDecoratorFailure(failure);

    /// <summary>Whether the whole store is unavailable for now. A client outlives a stopped server, which restarts or is replaced.</summary>
    public static bool IsOutage(Exception failure) => failure is RaftKvException { IsServerFailure: true } or RaftKvException
    {
        Error: RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Repairing or RaftKvError.NoSpace
            or RaftKvError.NotOpen or RaftKvError.FormatNotActive,
    };

    /// <summary>Whether a failed keep-alive is final. After any other failure, a later one may still renew the lease.</summary>
    public static bool IsLeaseLost(Exception failure) => failure is RaftKvException { Error: RaftKvError.LeaseNotFound } || IsStoreClosed(failure);

    /// <summary>Whether the client was disposed or the embedded member has stopped, so that no request will succeed again.</summary>
    public static bool IsStoreClosed(Exception failure) => !IsDecoratorFailure(failure) && failure is ObjectDisposedException
        or RaftKvException { Error: RaftKvError.Stopped or RaftKvError.Faulted or RaftKvError.Removed, IsServerFailure: false };
}
