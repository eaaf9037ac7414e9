namespace RaftKv.Raft.Log;

/// <summary>The newest entries of the log, in memory. Older entries must be read from the disk.</summary>
internal sealed class InMemoryLogWindow(LogIndex lastIndex)
{
    // The window evicts whole chunks, so a chunk's size is half of the window's target size, clamped to these bounds.
    private const long ChunkBytesMin = 32 * 1024;
    private const long ChunkBytesMax = 512 * 1024;

    private readonly List<EntryChunk> _chunks = [];
    private EntryChunk? _lastChunk;

    // A copy of the first chunk's offset. The window's size is read after every input, when the chunks of an idle group are not in the CPU's cache.
    private long _firstChunkByteOffset;

    /// <summary>The index of the first entry in the window. Equals <see cref="EndIndex"/> if the window is empty.</summary>
    public LogIndex FirstIndex { get; private set; } = lastIndex.Next;

    /// <summary>One past the last entry.</summary>
    public LogIndex EndIndex { get; private set; } = lastIndex.Next;

    public long Bytes => EndByteOffset - StartByteOffset;

    /// <summary>Bytes of all entries up to the last, counted from an arbitrary origin.</summary>
    public long EndByteOffset { get; private set; }

    /// <summary>The target size of the window, which determines the size of new chunks.</summary>
    public long TargetBytes { private get; set; } = ChunkBytesMax;

    public bool Contains(LogIndex index) => index >= FirstIndex && index < EndIndex;

    public Entry this[LogIndex index]
    {
        get
        {
            (EntryChunk chunk, int offset) = LocateEntry(index);
            return chunk[offset];
        }
    }

    public void Append(Entry entry, EntryChunkPool pool)
    {
        Invariant.Check(entry.Index == EndIndex);
        if (_lastChunk is null || _lastChunk.IsFull)
        {
            _lastChunk = pool.Rent(EndIndex, EndByteOffset, Math.Clamp(TargetBytes / 2, ChunkBytesMin, ChunkBytesMax));
            _chunks.Add(_lastChunk);
            _firstChunkByteOffset = _chunks[0].StartByteOffset;
        }
        _lastChunk.Add(entry);
        (EndIndex, EndByteOffset) = (EndIndex.Next, _lastChunk.EndByteOffset);
    }

    public void TruncateFrom(LogIndex index)
    {
        int keptChunkCount = _chunks.Count;
        while (keptChunkCount > 0 && _chunks[keptChunkCount - 1].FirstIndex >= index)
            keptChunkCount--;
        long endByteOffsetIfEmpty = StartByteOffset;
        ReleaseChunks(keptChunkCount, _chunks.Count - keptChunkCount);
        if (keptChunkCount > 0 && _chunks[^1].EndIndex > index)
        {
            EntryChunk truncatedChunk = _chunks[^1];
            _chunks[^1] = truncatedChunk.CopyPrefix((int)(index.Value - truncatedChunk.FirstIndex.Value));
            truncatedChunk.ReleaseLogReference();
            _lastChunk = _chunks[^1];
        }
        EndIndex = index;
        FirstIndex = _chunks.Count == 0 ? index : _chunks[0].FirstIndex;
        EndByteOffset = _lastChunk?.EndByteOffset ?? endByteOffsetIfEmpty;
    }

    public void ResetTo(LogIndex lastIndex)
    {
        ReleaseChunks(0, _chunks.Count);
        FirstIndex = EndIndex = lastIndex.Next;
    }

    /// <summary>Evicts whole chunks from the front until the window fits a size.</summary>
    /// <param name="bytesMax">The most bytes to keep.</param>
    /// <param name="throughIndex">The last entry that may be evicted.</param>
    public void EvictOldestChunks(long bytesMax, LogIndex throughIndex)
    {
        int evictedChunkCount = 0;
        while (evictedChunkCount < _chunks.Count && EndByteOffset - _chunks[evictedChunkCount].StartByteOffset > bytesMax
            && _chunks[evictedChunkCount].EndIndex.Previous <= throughIndex)
            evictedChunkCount++;
        if (evictedChunkCount == 0)
            return;
        ReleaseChunks(0, evictedChunkCount);
        FirstIndex = _chunks.Count == 0 ? EndIndex : _chunks[0].FirstIndex;
    }

    /// <summary>Returns the requested entries up to the end of the first entry's chunk. Returns at least one entry.</summary>
    public EntrySlice SliceWithinChunk(LogIndex firstIndex, LogIndex lastIndex, long bytesMax)
    {
        (EntryChunk chunk, int offset) = LocateEntry(firstIndex);
        return chunk.Slice(offset, (int)Math.Min(lastIndex.Value - firstIndex.Value + 1, EntryChunk.EntriesMax), bytesMax);
    }

    /// <summary>Returns an inclusive range of entries as one slice.</summary>
    /// <param name="firstIndex">The first index.</param>
    /// <param name="lastIndex">The last index.</param>
    /// <param name="buffer">The buffer to copy the entries to if they span chunks. It grows as needed.</param>
    public EntrySlice SliceAcrossChunks(LogIndex firstIndex, LogIndex lastIndex, ref Entry[] buffer)
    {
        EntrySlice slice = SliceWithinChunk(firstIndex, lastIndex, long.MaxValue / 2);
        int count = (int)(lastIndex.Value - firstIndex.Value + 1);
        if (slice.Entries.Length == count)
            return slice;
        if (buffer.Length < count)
            buffer = new Entry[count];
        int copiedCount = 0;
        long bytes = 0;
        while (true)
        {
            slice.Entries.CopyTo(buffer.AsMemory(copiedCount));
            copiedCount += slice.Entries.Length;
            bytes += slice.Bytes;
            if (copiedCount == count)
                return new EntrySlice(buffer.AsMemory(0, count), bytes, null);
            slice = SliceWithinChunk(new LogIndex(firstIndex.Value + copiedCount), lastIndex, long.MaxValue / 2);
        }
    }

    /// <summary>
    /// Returns the cumulative bytes through an index, on the scale of <see cref="EndByteOffset"/>. For an index before the window, returns the bytes
    /// at the window's start.
    /// </summary>
    public long CumulativeBytesThrough(LogIndex index)
    {
        if (index < FirstIndex)
            return StartByteOffset;
        if (index.Next == EndIndex)
            return EndByteOffset;
        (EntryChunk chunk, int offset) = LocateEntry(index);
        return chunk.CumulativeBytesThrough(offset);
    }

    /// <summary>Checks that the chunks are contiguous and reach the end of the log.</summary>
    public void CheckInvariants(LogTermMap terms)
    {
        LogIndex nextIndex = FirstIndex;
        long expectedByteOffset = _chunks.Count == 0 ? 0 : _chunks[0].StartByteOffset;
        for (int i = 0; i < _chunks.Count; i++)
        {
            EntryChunk chunk = _chunks[i];
            Invariant.Check(chunk.FirstIndex == nextIndex && chunk.StartByteOffset == expectedByteOffset);
            Invariant.Check(chunk.Count > 0 && (chunk.IsFull || chunk == _lastChunk));
            chunk.CheckInvariants(terms);
            (nextIndex, expectedByteOffset) = (chunk.EndIndex, chunk.EndByteOffset);
        }
        Invariant.Check(nextIndex == EndIndex && EndIndex == terms.LastIndex.Next && (expectedByteOffset == EndByteOffset || _chunks.Count == 0));
    }

    private void ReleaseChunks(int start, int count)
    {
        for (int i = start; i < start + count; i++)
            _chunks[i].ReleaseLogReference();
        _chunks.RemoveRange(start, count);
        (_lastChunk, _firstChunkByteOffset) = _chunks.Count == 0 ? (null, 0) : (_chunks[^1], _chunks[0].StartByteOffset);
    }

    private long StartByteOffset => _lastChunk is null ? EndByteOffset : _firstChunkByteOffset;

    private (EntryChunk Chunk, int Offset) LocateEntry(LogIndex index)
    {
        Invariant.Check(Contains(index));
        if (index >= _lastChunk!.FirstIndex)
            return (_lastChunk, (int)(index.Value - _lastChunk.FirstIndex.Value));
        (int low, int high) = (0, _chunks.Count - 1);
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            (low, high) = _chunks[middle].FirstIndex <= index ? (middle, high) : (low, middle - 1);
        }
        return (_chunks[low], (int)(index.Value - _chunks[low].FirstIndex.Value));
    }
}
