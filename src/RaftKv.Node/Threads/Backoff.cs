using RaftKv.Raft;

namespace RaftKv.Node.Threads;

/// <summary>Exponential backoff: the delays between retries, which double up to a maximum.</summary>
/// <param name="initialDelay">The first delay.</param>
/// <param name="maxDelay">The longest delay.</param>
/// <param name="nextRandomFraction">
/// Returns a number from 0 to 1. If given, each delay is shortened by up to half, so that retries are not in lockstep.
/// </param>
internal sealed class Backoff(TimeSpan initialDelay, TimeSpan maxDelay, Func<double>? nextRandomFraction = null)
{
    private long _failureCount;

    /// <summary>Creates the backoff for attempts to reach another member.</summary>
    public static Backoff ForPeerReconnects(ulong seed) =>
        new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(1), new SplittableRandom(seed).NextDouble);

    /// <summary>Returns the delay after a number of consecutive failures, counted from 1, for callers that keep the count.</summary>
    public static TimeSpan DelayAfterFailures(TimeSpan initialDelay, TimeSpan maxDelay, long failureCount) =>
        TimeSpan.FromTicks((long)Math.Min(initialDelay.Ticks * Math.Pow(2, Math.Min(failureCount - 1, 62)), maxDelay.Ticks));

    public TimeSpan NextDelay() =>
        DelayAfterFailures(initialDelay, maxDelay, ++_failureCount) * (nextRandomFraction is null ? 1 : 0.5 + (nextRandomFraction() / 2));

    public void Reset() => _failureCount = 0;
}
