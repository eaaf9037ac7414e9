namespace RaftKv.Node.Limits;

/// <summary>Notices that shrinking a window has left the latency unchanged, so that this writer's load did not cause it. Not thread-safe.</summary>
/// <remarks>
/// Writers with a lower latency, such as the leader beside distant followers, keep their load. No silence then shows this writer's base latency.
/// </remarks>
internal struct IneffectiveShrinkDetector
{
    private const double UnchangedRatioMin = 0.8;
    private const double UnchangedRatioMax = 1.25;

    // Flooding writers would accept each other's queues step by step. But one of them shrinks its window within this time, and the latency falls.
    private static readonly TimeSpan OverloadObservationTime = TimeSpan.FromSeconds(5);

    private (long WindowBytes, TimeSpan Latency, TimeSpan UnchangedSince, TimeSpan ObservationTime)? _shrink;

    /// <summary>Starts to observe the latency, unless an earlier shrinking is still being observed.</summary>
    public void OnShrinking(long windowBytes, TimeSpan latency, bool isLastingBacklog, TimeSpan now) =>
        _shrink ??= (windowBytes, latency, now, isLastingBacklog ? OverloadObservationTime : TimeSpan.Zero);

    /// <summary>Records a completed write. If it shows that shrinking was ineffective, returns the earlier window and the latency.</summary>
    public (long WindowBytes, TimeSpan Latency)? OnCompleted(TimeSpan admittedAt, TimeSpan latency, TimeSpan now)
    {
        if (_shrink is not { } shrink)
            return null;
        if (latency < UnchangedRatioMin * shrink.Latency)
        {
            _shrink = null;
        }
        else if (latency > UnchangedRatioMax * shrink.Latency)
        {
            _shrink = shrink with { Latency = latency, UnchangedSince = now };
        }
        else if (admittedAt >= shrink.UnchangedSince + shrink.ObservationTime)
        {
            _shrink = null;
            return (shrink.WindowBytes, Durations.Max(latency, shrink.Latency));
        }
        return null;
    }
}
