namespace RaftKv.Node.Transport;

/// <summary>
/// Receives a snapshot from another member. Called by one task at a time, and may block on the disk. If a method throws, the fetch ends with
/// <see cref="Abort"/>.
/// </summary>
public interface ISnapshotSink
{
    /// <summary>The partial snapshot that the sink kept from an earlier fetch, or null. Read once, before any other call.</summary>
    SnapshotHolding? Held { get; }

    /// <summary>
    /// Reads bytes that were kept from an earlier fetch, to verify them against the sender's. Called in ascending order before the first
    /// <see cref="Begin"/>.
    /// </summary>
    /// <param name="offset">Bytes from the beginning.</param>
    /// <param name="destination">The buffer to fill completely. The range lies within the bytes that were kept.</param>
    void ReadBack(long offset, Span<byte> destination);

    /// <summary>Starts or resumes a snapshot. Called again after each reconnection.</summary>
    /// <param name="description">The snapshot's metadata.</param>
    /// <param name="offset">
    /// Where the transfer starts, in bytes. Discard everything from this offset on. It is above 0 only if the bytes already received belong to the
    /// same snapshot.
    /// </param>
    void Begin(SnapshotDescription description, long offset);

    /// <summary>Receives the next bytes, whose checksum has been verified.</summary>
    /// <param name="offset">The offset in the snapshot, which is always the end of the bytes already received.</param>
    /// <param name="bytes">At most 512 KiB. Valid until the call returns.</param>
    void Write(long offset, ReadOnlySpan<byte> bytes);

    /// <summary>The whole snapshot has arrived, and its length and checksum are verified. No call follows.</summary>
    void Complete();

    /// <summary>The fetch has failed. The received bytes may be kept for the next one. No call follows.</summary>
    /// <param name="reason">The reason, for the log.</param>
    void Abort(string reason);
}
