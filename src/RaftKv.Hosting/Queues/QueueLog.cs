using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Queues;

/// <summary>The log events of queue handlers and queue metrics.</summary>
internal static partial class QueueLog
{
    [LoggerMessage(330, LogLevel.Warning, "An item of the queue {Queue} failed in attempt {Attempt}, and is retried in {Delay}")]
    public static partial void Failed(ILogger logger, string queue, int attempt, TimeSpan delay, Exception failure);

    [LoggerMessage(331, LogLevel.Error, "An item of the queue {Queue} failed in its last attempt, number {Attempt}, and becomes a dead letter")]
    public static partial void DeadLettered(ILogger logger, string queue, int attempt, Exception failure);

    [LoggerMessage(332, LogLevel.Warning, "This replica lost an item of the queue {Queue} in attempt {Attempt}, before its completion was confirmed")]
    public static partial void Interrupted(ILogger logger, string queue, int attempt, Exception failure);

    [LoggerMessage(333, LogLevel.Warning, "The handler of the queue {Queue} cannot use the store, and retries every second: {Reason}")]
    public static partial void Unavailable(ILogger logger, string queue, string reason);

    [LoggerMessage(334, LogLevel.Warning, "The queue {Queue} cannot be measured or listed for the console: {Reason}")]
    public static partial void NotMeasured(ILogger logger, string queue, string reason);
}
