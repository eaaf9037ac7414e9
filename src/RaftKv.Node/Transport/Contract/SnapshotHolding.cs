namespace RaftKv.Node.Transport;

/// <summary>The part of a snapshot that an incomplete fetch has left.</summary>
/// <param name="Id">The snapshot's <see cref="SnapshotDescription.Id"/>.</param>
/// <param name="Bytes">How many bytes were received and kept; 0 or more.</param>
public readonly record struct SnapshotHolding(long Id, long Bytes);
