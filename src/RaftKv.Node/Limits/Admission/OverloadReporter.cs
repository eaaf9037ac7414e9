using Microsoft.Extensions.Logging;

namespace RaftKv.Node.Limits;

/// <summary>Counts the waiting writes in all admission queues of a member or a client, and warns of overload once a minute. Thread-safe.</summary>
/// <param name="logger">The log.</param>
/// <param name="time">The clock.</param>
/// <param name="describeOwner">Returns the warning's subject, such as "Node 1".</param>
/// <param name="countRefusal">Adds a refused write to the metrics.</param>
internal sealed partial class OverloadReporter(ILogger logger, TimeProvider time, Func<string> describeOwner, Action? countRefusal = null)
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly LogRateLimiter _warningLimiter = new(WarningInterval);
    private int _waitingCount;
    private long _refusedCount;

    public int WaitingCount => Volatile.Read(ref _waitingCount);

    /// <summary>How many writes were refused before they were sent, for any reason.</summary>
    public long RefusedCount => Volatile.Read(ref _refusedCount);

    public void AddWaiting(int count) => Interlocked.Add(ref _waitingCount, count);

    /// <summary>Reports a refused write, and creates its error.</summary>
    public RaftKvException Refuse(string reason)
    {
        Interlocked.Increment(ref _refusedCount);
        countRefusal?.Invoke();
        Warn();
        return new RaftKvException($"{reason} Nothing was changed. Try again later, or start fewer writes at a time.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.Busy,
        };
    }

    /// <summary>Counts a write that was refused because of an outage, which is no overload.</summary>
    public RaftKvException Refuse(RaftKvException outage)
    {
        Interlocked.Increment(ref _refusedCount);
        return outage;
    }

    public void Warn()
    {
        if (_warningLimiter.TryAcquire(time))
            LogOverload(logger, describeOwner(), WaitingCount);
    }

    [LoggerMessage(430, LogLevel.Warning,
        "{Owner} is overloaded: writes arrive faster than the cluster completes them, and {Count} are waiting. Those that cannot finish in time "
        + "fail with Busy. Start fewer writes at a time, or check the members' disks and network", EventName = "Overloaded")]
    private static partial void LogOverload(ILogger logger, string owner, int count);
}
