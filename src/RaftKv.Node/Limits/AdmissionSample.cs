namespace RaftKv.Node.Limits;

/// <summary>The load at a write's admission.</summary>
/// <param name="AdmittedAt">The time, from any fixed origin.</param>
/// <param name="Bytes">The write's part of the window.</param>
/// <param name="InFlightBytes">The bytes in flight, including this write.</param>
/// <param name="IsProbe">Whether the writer and the cluster were idle, so that the write measures the unloaded latency.</param>
internal readonly record struct AdmissionSample(TimeSpan AdmittedAt, long Bytes, long InFlightBytes, bool IsProbe);
