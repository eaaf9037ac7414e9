namespace RaftKv.Coordination;

/// <summary>Options for waiting for a lock, a semaphore, a barrier or a queue item.</summary>
public class WaitOptions : HoldOptions
{
    internal static new WaitOptions Default { get; } = new();

    /// <summary>The maximum time to wait.</summary>
    /// <value>
    /// Default one minute, so that a deadlock ends with an error. Zero does not wait. <see cref="Timeout.InfiniteTimeSpan"/> waits until the call is
    /// canceled.
    /// </value>
    public TimeSpan WaitTimeout { get; init; } = TimeSpan.FromMinutes(1);
}
