namespace RaftKv;

/// <summary>Which failures go away by themselves, so that what runs for good waits and asks again.</summary>
internal static class PassingErrors
{
    public static bool Contains(RaftKvError error) => error is RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout
        or RaftKvError.Repairing or RaftKvError.NoSpace or RaftKvError.LeaseNotFound or RaftKvError.NotOpen or RaftKvError.FormatNotActive;
}
