namespace RaftKv.Node.Limits;

/// <summary>The load at a write's admission. The last three values are running totals, which are read again when the write completes.</summary>
/// <param name="AdmittedAt">The time, from any fixed origin.</param>
/// <param name="Wait">How long the write has waited.</param>
/// <param name="Bytes">The write's part of the window.</param>
/// <param name="InFlightBytes">The bytes in flight, including this write.</param>
/// <param name="CompletedBytes">What this writer has completed.</param>
/// <param name="ClusterBytes">What all writers have completed.</param>
/// <param name="IdleTime">The long gaps between this writer's completions.</param>
internal readonly record struct AdmissionSample(
    TimeSpan AdmittedAt, TimeSpan Wait, long Bytes, long InFlightBytes, long CompletedBytes, long ClusterBytes, TimeSpan IdleTime);
