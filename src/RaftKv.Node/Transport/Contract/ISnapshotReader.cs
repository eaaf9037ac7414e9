namespace RaftKv.Node.Transport;

/// <summary>A snapshot that does not change while it is open. Used by one thread at a time.</summary>
/// <remarks>
/// After a connection breaks, the sender keeps the snapshot open for a limited time, so that the transfer can resume. Its pages and files stay pinned
/// until it is disposed.
/// </remarks>
public interface ISnapshotReader : IDisposable
{
    /// <summary>The snapshot's metadata.</summary>
    SnapshotDescription Description { get; }

    /// <summary>Reads at an offset. The offset is either the end of the last read or the start of an earlier read.</summary>
    /// <param name="offset">Bytes from the beginning.</param>
    /// <param name="destination">The buffer. Fill it completely, unless the snapshot ends first.</param>
    /// <returns>The number of bytes read. It is less than requested only at the end.</returns>
    int Read(long offset, Span<byte> destination);
}
