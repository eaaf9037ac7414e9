namespace RaftKv.Node.Transport;

/// <summary>
/// A snapshot that is open for one member. That member's latest connection owns it. An earlier connection, which may not have noticed yet that it is
/// broken, can no longer read.
/// </summary>
internal sealed class SnapshotSendSession(ISnapshotReader reader) : IDisposable
{
    private readonly Lock _lock = new();

    // The running checksum at the end of each chunk read, which takes 8 MB per terabyte. It verifies that the receiver's partial data is a prefix of
    // this snapshot.
    private readonly List<uint> _runningChecksumByChunk = [];
    private volatile object? _owningConnection;
    private bool _disposed;

    public SnapshotDescription Description { get; } = reader.Description;

    /// <summary>The total length and checksum, or null until the end has been read once.</summary>
    public SnapshotTransferTrailer? Trailer { get; private set; }

    /// <summary>Changes the owner without waiting for a read in flight.</summary>
    public void ChangeOwner(object connection) => _owningConnection = connection;

    /// <summary>Returns the offset to resume from: the end of the receiver's bytes if they are a prefix of this snapshot, and otherwise 0.</summary>
    public long GetResumeOffset(SnapshotHolding receivedPrefix, uint prefixChecksum)
    {
        if (receivedPrefix.Id != Description.Id || receivedPrefix.Bytes == 0)
            return 0;
        lock (_lock)
        {
            if (Trailer is { } trailer && trailer.Length == receivedPrefix.Bytes)
                return trailer.Checksum == prefixChecksum ? receivedPrefix.Bytes : 0;
            long receivedChunkCount = receivedPrefix.Bytes / SnapshotChunkCodec.ChunkBytesMax;
            bool isChecksumKnown = receivedPrefix.Bytes % SnapshotChunkCodec.ChunkBytesMax == 0
                && receivedChunkCount <= _runningChecksumByChunk.Count;
            return isChecksumKnown && _runningChecksumByChunk[(int)receivedChunkCount - 1] == prefixChecksum ? receivedPrefix.Bytes : 0;
        }
    }

    /// <summary>Reads a chunk. Returns 0 at the end, and null if the caller is no longer the owner.</summary>
    public int? ReadChunk(object connection, long offset, Span<byte> chunk)
    {
        lock (_lock)
        {
            if (_disposed || _owningConnection != connection)
                return null;
            int bytesRead = reader.Read(offset, chunk);
            int chunkIndex = (int)(offset / SnapshotChunkCodec.ChunkBytesMax);
            if (bytesRead > 0 && chunkIndex == _runningChecksumByChunk.Count)
                _runningChecksumByChunk.Add(Crc32C.Compute(chunkIndex == 0 ? 0 : _runningChecksumByChunk[chunkIndex - 1], chunk[..bytesRead]));
            if (bytesRead < chunk.Length)
                Trailer ??= new SnapshotTransferTrailer(
                    offset + bytesRead, _runningChecksumByChunk.Count == 0 ? Crc32C.Compute([]) : _runningChecksumByChunk[^1]);
            return bytesRead;
        }
    }

    /// <inheritdoc cref="IVerifiableSnapshot.Verify"/>
    public void CheckLocalStateForDamage(object connection)
    {
        lock (_lock)
        {
            if (!_disposed && _owningConnection == connection)
                (reader as IVerifiableSnapshot)?.Verify();
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            if (_disposed)
                return;
            _disposed = true;
            reader.Dispose();
        }
    }
}
