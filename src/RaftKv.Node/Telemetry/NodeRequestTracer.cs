using System.Diagnostics;
using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>Traces requests under the activity source <c>RaftKv.Node</c>. It costs nothing without a listener.</summary>
internal static class NodeRequestTracer
{
    public static GuardedActivitySource Source { get; } = new(NodeMetrics.MeterName);

    /// <summary>Whether there is a listener, and the request is not a background call of the library.</summary>
    public static bool IsEnabled => Source.HasListeners && !TraceSuppressor.IsSuppressed;

    /// <summary>Runs a request inside an activity, and records any error.</summary>
    public static async ValueTask<T> TraceAsync<T>(string activityName, NodeId node, GroupId group, Func<ValueTask<T>> runRequest)
    {
        using GuardedActivity? activity = StartActivity(activityName, node, group);
        try
        {
            return await runRequest().InPlace();
        }
        catch (RaftKvException e)
        {
            RecordError(activity, e);
            throw;
        }
    }

    /// <summary>The overload for a request without a result.</summary>
    public static async ValueTask TraceAsync(string activityName, NodeId node, GroupId group, Func<ValueTask> runRequest)
    {
        using GuardedActivity? activity = StartActivity(activityName, node, group);
        try
        {
            await runRequest().InPlace();
        }
        catch (RaftKvException e)
        {
            RecordError(activity, e);
            throw;
        }
    }

    private static GuardedActivity? StartActivity(string activityName, NodeId node, GroupId group) =>
        Source.Start(activityName)?.SetTag("raftkv.node", node.Value).SetTag("raftkv.group", group.Value);

    private static void RecordError(GuardedActivity? activity, RaftKvException error) =>
        activity?.Activity.SetStatus(ActivityStatusCode.Error, error.Message).SetTag("raftkv.error", error.Error.ToString());
}
