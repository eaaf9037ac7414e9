using RaftKv.Coordination;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting;

/// <summary>Options for an <see cref="IQueueHandler{T}"/>.</summary>
public sealed class QueueHandlerOptions
{
    /// <summary>The maximum number of items that one replica processes at a time.</summary>
    /// <value>Default 4; 1 to 10,000.</value>
    public int ConcurrencyMax { get; init; } = 4;

    /// <inheritdoc cref="TakeOptions.AttemptsMax"/>
    public int? AttemptsMax { get; init; }

    /// <inheritdoc cref="TakeOptions.ContinuesGroupAfterDeadLetter"/>
    public bool ContinuesGroupAfterDeadLetter { get; init; }

    /// <summary>The delay after an item's first failed attempt. It doubles with each further attempt, up to <see cref="RetryDelayMax"/>.</summary>
    /// <value>Default 1 s. Zero retries without a delay. Each delay varies by up to a quarter, so that retries are spread out.</value>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The longest delay between two attempts.</summary>
    /// <value>Default 5 minutes; at least <see cref="RetryDelay"/>, and at most a year.</value>
    public TimeSpan RetryDelayMax { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How long an item stays with a replica that has crashed or is unreachable. It does not limit a handler's time.</summary>
    /// <value>Default 10 s; 100 ms to one day.</value>
    public TimeSpan TimeToLive { get; init; } = HoldOptions.Default.TimeToLive;

    /// <summary>How long one attempt may run. Then the handler's token is canceled, and the attempt fails.</summary>
    /// <value>Default null, for no limit; otherwise 1 ms to 30 days. Without a limit, an attempt is reported as overdue after 15 minutes.</value>
    public TimeSpan? Timeout { get; init; }

    internal TakeOptions ToTakeOptions() => new()
    {
        AttemptsMax = AttemptsMax,
        ContinuesGroupAfterDeadLetter = ContinuesGroupAfterDeadLetter,
        TimeToLive = TimeToLive,
        WaitTimeout = System.Threading.Timeout.InfiniteTimeSpan,
    };

    /// <param name="attempt">The number of the attempt that has failed.</param>
    /// <param name="random">Any number. 0 gives the shortest delay.</param>
    /// <remarks>Equal delays share a lease, so the jitter has only eight steps.</remarks>
    internal TimeSpan DelayAfterFailure(int attempt, long random)
    {
        TimeSpan longest = Backoff.DelayAfterFailures(1.25 * RetryDelay, RetryDelayMax, attempt);
        return longest - (longest * (7 - (random & 7)) / 35);
    }

    /// <summary>The delay after an attempt that may have crashed its replica. That replica should be back before another tries the item.</summary>
    internal TimeSpan DelayAfterCrash(int attempt) => Backoff.DelayAfterFailures(2 * TimeToLive, 60 * TimeToLive, attempt);

    /// <summary>Describes the first option that is out of range, or returns null.</summary>
    internal string? FindValidationError() =>
        ConcurrencyMax is < 1 or > 10_000 ? $"ConcurrencyMax is {ConcurrencyMax}, but must be between 1 and 10,000."
        : AttemptsMax < 1 ? $"AttemptsMax is {AttemptsMax}, but must be 1 or more, or null for no limit."
        : RetryDelay < TimeSpan.Zero ? $"RetryDelay is {RetryDelay}, but must not be negative."
        : RetryDelayMax < RetryDelay || RetryDelayMax > TimeSpan.FromDays(366)
            ? $"RetryDelayMax is {RetryDelayMax}, but must be between RetryDelay ({RetryDelay}) and a year."
        : TimeToLive < TimeSpan.FromMilliseconds(100) || TimeToLive > TimeSpan.FromDays(1)
            ? $"TimeToLive is {TimeToLive}, but must be between 100 ms and one day."
        : Timeout < TimeSpan.FromMilliseconds(1) || Timeout > TimeSpan.FromDays(30)
            ? $"Timeout is {Timeout}, but must be between 1 ms and 30 days, or null for no limit."
        : null;
}
