namespace RaftKv.Raft.Log;

/// <summary>A pool of reusable entry chunks.</summary>
internal sealed class EntryChunkPool
{
    // In steady state, the window releases one chunk for each that it takes. A member that is catching up takes several first, enough for one log
    // read or a few messages. The pool holds at most 128 KiB.
    private const int ChunksMax = 16;

    private BoundedPool<EntryChunk> _freeChunks = new(ChunksMax);

    public EntryChunk Rent(LogIndex firstIndex, long startByteOffset, long bytesMax)
    {
        EntryChunk chunk = _freeChunks.TakeOrNull() ?? new EntryChunk(this);
        chunk.Initialize(firstIndex, startByteOffset, bytesMax);
        return chunk;
    }

    public void Return(EntryChunk chunk) => _freeChunks.Add(chunk);
}
