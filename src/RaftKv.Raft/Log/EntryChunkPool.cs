namespace RaftKv.Raft.Log;

/// <summary>A pool of reusable entry chunks.</summary>
/// <param name="busyCores">For how many busy cores it has room.</param>
internal sealed class EntryChunkPool(int busyCores)
{
    // In steady state, the window releases one chunk for each that it takes. A member that is catching up takes several first, enough for one log
    // read or a few messages. That is at most 128 KiB.
    private const int ChunksPerCoreMax = 16;

    private BoundedPool<EntryChunk> _freeChunks = new(busyCores * ChunksPerCoreMax);

    public EntryChunk Rent(LogIndex firstIndex, long startByteOffset, long bytesMax)
    {
        EntryChunk chunk = _freeChunks.TakeOrNull() ?? new EntryChunk(this);
        chunk.Initialize(firstIndex, startByteOffset, bytesMax);
        return chunk;
    }

    public void Return(EntryChunk chunk) => _freeChunks.Add(chunk);
}
