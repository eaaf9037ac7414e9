using System.Diagnostics;
using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>The spans of producers and handlers, which follow OpenTelemetry's conventions for messaging.</summary>
internal static class QueueTracing
{
    public const string MessageIdTag = "messaging.message.id";

    private static readonly GuardedActivitySource Source = new(NodeMetrics.MeterName);

    public static bool HasListeners => Source.HasListeners;

    public static GuardedActivity? StartSendSpan(string queueName) => StartSpan("send", queueName, ActivityKind.Producer, default);

    /// <summary>Starts the span of an item that the caller's transaction will write.</summary>
    public static GuardedActivity? StartCreateSpan(string queueName) => StartSpan("create", queueName, ActivityKind.Producer, default);

    /// <summary>Starts the span of an attempt. The producer's span is both its parent and a link.</summary>
    public static GuardedActivity? StartProcessSpan(string queueName, QueueItem item)
    {
        ActivityContext producerContext = item.TraceContext?.Split('\n', 2) is [var traceParent, var traceState]
            && ActivityContext.TryParse(traceParent, traceState.Length == 0 ? null : traceState, isRemote: true, out ActivityContext parsedContext)
                ? parsedContext
                : default;
        return StartSpan("process", queueName, ActivityKind.Consumer, producerContext)?.SetTag(MessageIdTag, item.Id)
            .SetTag("raftkv.queue.attempt", item.Attempt);
    }

    /// <summary>Adds a completion that has just ended to its attempt's trace. Its write was shared, and so belongs to no trace.</summary>
    public static void RecordSettleSpan(string queueName, QueueItem item, TimeSpan duration)
    {
        using GuardedActivity? span = StartSpan("settle", queueName, ActivityKind.Client, default)?.SetTag(MessageIdTag, item.Id);
        span?.Activity.SetStartTime(span.Activity.StartTimeUtc - duration);
    }

    public static byte[] EncodeTraceContext(Activity span) => KeyRange.ToUtf8($"{span.Id}\n{span.TraceStateString}");

    public static void RecordFailure(Activity? span, Exception failure) =>
        span?.SetStatus(ActivityStatusCode.Error, failure.Message).SetTag("error.type", failure.GetType().FullName);

    private static GuardedActivity? StartSpan(string operation, string queueName, ActivityKind kind, ActivityContext producerContext)
    {
        if (!HasListeners)
            return null;
        KeyValuePair<string, object?>[] tags =
        [
            new("messaging.system", "raftkv"), new("messaging.destination.name", queueName),
            new("messaging.operation.name", operation), new("messaging.operation.type", operation),
        ];
        return Source.Start(
            $"{operation} {queueName}", kind, producerContext, tags, producerContext == default ? null : [new ActivityLink(producerContext)]);
    }
}
