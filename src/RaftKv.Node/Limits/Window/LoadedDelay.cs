namespace RaftKv.Node.Limits;

/// <summary>A write's latency or a silence, and the bytes that can have caused it.</summary>
internal record struct LoadedDelay(TimeSpan Duration, long Bytes, TimeSpan MeasuredAt);
