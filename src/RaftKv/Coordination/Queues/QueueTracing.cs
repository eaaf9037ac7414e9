using System.Diagnostics;
using RaftKv.Node.Telemetry;

namespace RaftKv.Coordination;

/// <summary>The spans of producers and handlers, which follow OpenTelemetry's conventions for messaging.</summary>
internal static class QueueTracing
{
    public const string IdTag = "messaging.message.id";

    private static readonly ActivitySource Source = new(NodeMetrics.Name);

    public static bool HasListeners => Source.HasListeners();

    public static Activity? StartSendSpan(string queue) => Start("send", queue, ActivityKind.Producer, default);

    /// <summary>Starts the span of an item that the caller's transaction will write.</summary>
    public static Activity? StartCreateSpan(string queue) => Start("create", queue, ActivityKind.Producer, default);

    /// <summary>Starts the span of an attempt. The producer's span is both its parent and a link.</summary>
    public static Activity? StartProcessSpan(string queue, QueueItem item)
    {
        ActivityContext producer = item.TraceContext?.Split('\n', 2) is [var parent, var state]
            && ActivityContext.TryParse(parent, state.Length == 0 ? null : state, isRemote: true, out ActivityContext parsed) ? parsed : default;
        return Start("process", queue, ActivityKind.Consumer, producer)?.SetTag(IdTag, item.Id).SetTag("raftkv.queue.attempt", item.Attempt);
    }

    public static byte[] Encode(Activity span) => KeyRange.Bytes($"{span.Id}\n{span.TraceStateString}");

    public static void RecordFailure(Activity? span, Exception failure) =>
        span?.SetStatus(ActivityStatusCode.Error, failure.Message).SetTag("error.type", failure.GetType().FullName);

    private static Activity? Start(string operation, string queue, ActivityKind kind, ActivityContext producer)
    {
        if (!HasListeners)
            return null;
        KeyValuePair<string, object?>[] tags =
        [
            new("messaging.system", "raftkv"), new("messaging.destination.name", queue),
            new("messaging.operation.name", operation), new("messaging.operation.type", operation),
        ];
        return Source.StartActivity($"{operation} {queue}", kind, producer, tags, producer == default ? null : [new ActivityLink(producer)]);
    }
}
