using System.Diagnostics;

namespace RaftKv.Node.Telemetry;

/// <summary>Keeps the library's own background calls out of traces.</summary>
/// <remarks>
/// The calls get a parent that is not sampled. Unlike a private flag, that also reaches the spans of gRPC, of HTTP and of a remote server.
/// </remarks>
internal static class TraceSuppressor
{
    private static readonly Activity? UnsampledParent = GuardedActivity.StartUnsampledRoot("raftkv.background");

    public static bool IsSuppressed => GuardedActivity.Current == UnsampledParent;

    /// <summary>Stops tracing in the calling method and in everything that it starts.</summary>
    /// <remarks>Call it only from an <c>async</c> method. Otherwise it also affects that method's caller.</remarks>
    public static void Suppress() => GuardedActivity.Current = UnsampledParent;
}
