using RaftKv.Raft.Log;

namespace RaftKv.Raft;

/// <summary>What must reach the disk as one atomic record, in the order of <see cref="Ready.Number"/>.</summary>
/// <remarks>The batch belongs to its <see cref="Ready"/>, and is invalid after that is returned to the core.</remarks>
public sealed class PersistBatch
{
    // The largest copy buffer that is kept for the next batch: 64 KiB of references, enough for a few messages of small entries. A larger buffer is
    // left to the garbage collector.
    private const int CopyBufferEntriesMax = 16 * EntryChunk.EntriesMax;

    private EntryChunk? _pinnedChunk;
    private Entry[] _copyBuffer = [];

    internal PersistBatch()
    {
    }

    /// <summary>The new hard state, or null when it did not change.</summary>
    public HardState? HardState { get; private set; }

    /// <summary>
    /// Consecutive entries. If the first one's index is not beyond the last stored index, the stored suffix from there on is replaced.
    /// </summary>
    public ReadOnlyMemory<Entry> Entries { get; private set; }

    /// <summary>The sum of the entries' sizes.</summary>
    public long Bytes { get; private set; }

    internal void Fill(long readyNumber, RaftLog log, HardState? hardState)
    {
        HardState = hardState;
        EntrySlice slice = log.TakeUnwritten(readyNumber, ref _copyBuffer);
        slice.Chunk?.Pin();
        (Entries, Bytes) = (slice.Entries, slice.Bytes);
        _pinnedChunk = slice.Chunk;
    }

    internal void ReleaseEntries()
    {
        if (_copyBuffer.Length > CopyBufferEntriesMax)
            _copyBuffer = [];
        else if (_pinnedChunk is null && _copyBuffer.Length > 0)
            Array.Clear(_copyBuffer);
        _pinnedChunk?.Unpin();
        _pinnedChunk = null;
        Entries = default;
    }
}
