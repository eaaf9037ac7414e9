using System.Diagnostics;

namespace RaftKv.Node.Telemetry;

/// <summary>Keeps the library's own background calls out of traces.</summary>
/// <remarks>
/// The calls get a parent that is not sampled. Unlike a private flag, that also reaches the spans of gRPC, of HTTP and of a remote server.
/// </remarks>
internal static class TraceSuppressor
{
    private static readonly Activity UnsampledParent = CreateParent();

    public static bool IsSuppressed => Activity.Current == UnsampledParent;

    /// <summary>Stops tracing in the calling method and in everything that it starts.</summary>
    /// <remarks>Call it only from an <c>async</c> method. Otherwise it also affects that method's caller.</remarks>
    public static void Suppress() => Activity.Current = UnsampledParent;

    private static Activity CreateParent()
    {
        Activity? callerActivity = Activity.Current;
        Activity.Current = null;
        Activity parent = new Activity("raftkv.background") { IsAllDataRequested = false }.Start();
        Activity.Current = callerActivity;
        return parent;
    }
}
