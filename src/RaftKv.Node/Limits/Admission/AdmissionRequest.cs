namespace RaftKv.Node.Limits;

/// <summary>What an <see cref="AdmissionQueue"/> knows about a write that must wait.</summary>
/// <param name="PayloadBytes">The size of the write.</param>
/// <param name="Kind">How the write waits.</param>
/// <param name="Keys">What the write reads or changes.</param>
/// <param name="CallerToken">Identifies the caller, whose writes keep their order.</param>
internal readonly record struct AdmissionRequest(long PayloadBytes, AdmissionKind Kind, LazyWriteKeys Keys, CancellationToken CallerToken);
