using Microsoft.Extensions.Logging;

namespace RaftKv.Hosting.Queues;

/// <summary>The log events of queue handlers and queue metrics.</summary>
internal static partial class QueueLog
{
    [LoggerMessage(330, LogLevel.Warning, "Item {Item} of the queue {Queue} failed in attempt {Attempt}, and is retried in {Delay}")]
    public static partial void Failed(ILogger logger, string item, string queue, int attempt, TimeSpan delay, Exception failure);

    [LoggerMessage(331, LogLevel.Error, "Item {Item} of the queue {Queue} failed in its last attempt, number {Attempt}, and becomes a dead letter")]
    public static partial void DeadLettered(ILogger logger, string item, string queue, int attempt, Exception failure);

    [LoggerMessage(332, LogLevel.Warning, "Attempt {Attempt} of item {Item} of the queue {Queue} was interrupted before a confirmed completion")]
    public static partial void Interrupted(ILogger logger, string item, string queue, int attempt, Exception? failure);

    [LoggerMessage(146, LogLevel.Information, "Attempt {Attempt} of item {Item} of the queue {Queue} was canceled")]
    public static partial void Canceled(ILogger logger, string item, string queue, int attempt);

    [LoggerMessage(333, LogLevel.Warning, "The handler of the queue {Queue} cannot use the store, and retries every second: {Reason}")]
    public static partial void Unavailable(ILogger logger, string queue, string reason);

    [LoggerMessage(334, LogLevel.Warning, "The queue {Queue} cannot be measured or listed for the console: {Reason}")]
    public static partial void NotMeasured(ILogger logger, string queue, string reason);

    [LoggerMessage(335, LogLevel.Warning,
        "Item {Item} of the queue {Queue} did not finish attempt {Attempt}, and is retried in {Delay}. If this repeats, the item may cause crashes")]
    public static partial void Unfinished(ILogger logger, string item, string queue, int attempt, TimeSpan delay);

    [LoggerMessage(336, LogLevel.Error, "Item {Item} of the queue {Queue} becomes a dead letter after attempt {Attempt}: {Reason}")]
    public static partial void Exhausted(ILogger logger, string item, string queue, int attempt, string? reason);

    [LoggerMessage(337, LogLevel.Warning, "This replica cannot read item {Item} of the queue {Queue}, and leaves it to the other replicas: {Reason}")]
    public static partial void Unreadable(ILogger logger, string item, string queue, string reason);

    [LoggerMessage(338, LogLevel.Error,
        "The handler of item {Item} of the queue {Queue} ignores its cancellation. The replica continues without it, and commits nothing for it")]
    public static partial void Detached(ILogger logger, string item, string queue);

    [LoggerMessage(339, LogLevel.Information, "Attempt {Attempt} of item {Item} of the queue {Queue} is not counted, because no replica has crashed")]
    public static partial void Uncounted(ILogger logger, string item, string queue, int attempt);

    [LoggerMessage(770, LogLevel.Debug, "Item {Item} of the queue {Queue} is postponed by {Delay}")]
    public static partial void Postponed(ILogger logger, string item, string queue, TimeSpan delay);
}
