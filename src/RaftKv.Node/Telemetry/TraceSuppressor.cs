using System.Diagnostics;

namespace RaftKv.Node.Telemetry;

/// <summary>Keeps the library's own background calls out of traces.</summary>
/// <remarks>
/// The calls get a parent that is not sampled. Unlike a private flag, that also reaches the spans of gRPC, of HTTP and of a remote server.
/// </remarks>
internal static class TraceSuppressor
{
    private const string ParentName = "raftkv.background";

    private static volatile Activity? _sharedParent = GuardedActivity.StartUnsampledRoot(ParentName);

    public static bool IsSuppressed => GuardedActivity.Current?.OperationName == ParentName;

    /// <summary>Stops tracing in the calling method and in everything that it starts.</summary>
    /// <remarks>Call it only from an <c>async</c> method. Otherwise it also affects that method's caller.</remarks>
    public static void Suppress()
    {
        // A logger may add to the current activity, and nothing can be removed from one.
        if (_sharedParent is { } parent && HasContent(parent))
            _sharedParent = GuardedActivity.StartUnsampledRoot(ParentName);
        GuardedActivity.Current = _sharedParent;
    }

    /// <summary>If tracing is suppressed, gives the calling method a parent of its own, to which application code may add anything.</summary>
    /// <inheritdoc cref="Suppress" path="/remarks"/>
    public static void UseOwnParent()
    {
        if (IsSuppressed)
            GuardedActivity.Current = GuardedActivity.StartUnsampledRoot(ParentName);
    }

    private static bool HasContent(Activity activity) => activity.EnumerateEvents().MoveNext() || activity.EnumerateTagObjects().MoveNext()
        || activity.EnumerateLinks().MoveNext() || activity.Baggage.Any();
}
