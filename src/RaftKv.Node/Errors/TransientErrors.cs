namespace RaftKv;

/// <summary>The transient errors, after which a long-running operation waits and retries.</summary>
internal static class TransientErrors
{
    public static bool Contains(RaftKvError error) => error is RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout
        or RaftKvError.Repairing or RaftKvError.NoSpace or RaftKvError.LeaseNotFound or RaftKvError.NotOpen or RaftKvError.FormatNotActive;
}
