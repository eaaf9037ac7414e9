namespace RaftKv.Raft.Log;

/// <summary>The newest entries of the log, in memory. Older entries must be read from the disk.</summary>
internal sealed class EntryWindow(LogIndex last)
{
    // The window evicts whole chunks, so a chunk's size is half of the window's target size, clamped to these bounds.
    private const long ChunkBytesMin = 32 * 1024;
    private const long ChunkBytesMax = 512 * 1024;

    private readonly List<EntryChunk> _chunks = [];
    private readonly EntryChunkPool _pool = new();
    private EntryChunk? _lastChunk;

    /// <summary>The index of the first entry in the window. Equals <see cref="End"/> if the window is empty.</summary>
    public LogIndex First { get; private set; } = last.Next;

    /// <summary>One past the last entry.</summary>
    public LogIndex End { get; private set; } = last.Next;

    public long Bytes => EndBytes - StartBytes;

    /// <summary>Bytes of all entries up to the last, counted from an arbitrary origin.</summary>
    public long EndBytes { get; private set; }

    /// <summary>The target size of the window, which determines the size of new chunks.</summary>
    public long TargetBytes { private get; set; } = ChunkBytesMax;

    public bool Contains(LogIndex index) => index >= First && index < End;

    public Entry this[LogIndex index]
    {
        get
        {
            (EntryChunk chunk, int offset) = Find(index);
            return chunk[offset];
        }
    }

    public void Append(Entry entry)
    {
        Invariant.Check(entry.Index == End);
        if (_lastChunk is null || _lastChunk.IsFull)
        {
            _lastChunk = _pool.Take(End, EndBytes, Math.Clamp(TargetBytes / 2, ChunkBytesMin, ChunkBytesMax));
            _chunks.Add(_lastChunk);
        }
        _lastChunk.Add(entry);
        (End, EndBytes) = (End.Next, _lastChunk.EndBytes);
    }

    public void TruncateFrom(LogIndex index)
    {
        int keptCount = _chunks.Count;
        while (keptCount > 0 && _chunks[keptCount - 1].First >= index)
            keptCount--;
        long endBytes = StartBytes;
        ReleaseChunks(keptCount, _chunks.Count - keptCount);
        if (keptCount > 0 && _chunks[^1].End > index)
        {
            EntryChunk truncated = _chunks[^1];
            _chunks[^1] = truncated.CopyPrefix((int)(index.Value - truncated.First.Value));
            truncated.Release();
            _lastChunk = _chunks[^1];
        }
        End = index;
        First = _chunks.Count == 0 ? index : _chunks[0].First;
        EndBytes = _lastChunk?.EndBytes ?? endBytes;
    }

    public void ResetTo(LogIndex last)
    {
        ReleaseChunks(0, _chunks.Count);
        First = End = last.Next;
    }

    /// <summary>Evicts whole chunks from the front until the window fits a size.</summary>
    /// <param name="bytesMax">The most bytes to keep.</param>
    /// <param name="through">The last entry that may be evicted.</param>
    public void Shrink(long bytesMax, LogIndex through)
    {
        int dropCount = 0;
        while (dropCount < _chunks.Count && EndBytes - _chunks[dropCount].StartBytes > bytesMax && _chunks[dropCount].End.Previous <= through)
            dropCount++;
        if (dropCount == 0)
            return;
        ReleaseChunks(0, dropCount);
        First = _chunks.Count == 0 ? End : _chunks[0].First;
    }

    /// <summary>Returns the requested entries up to the end of the first entry's chunk. Returns at least one entry.</summary>
    public EntrySlice Slice(LogIndex first, LogIndex last, long bytesMax)
    {
        (EntryChunk chunk, int offset) = Find(first);
        return chunk.Slice(offset, (int)Math.Min(last.Value - first.Value + 1, EntryChunk.EntriesMax), bytesMax);
    }

    /// <summary>Returns an inclusive range of entries as one slice.</summary>
    /// <param name="first">The first index.</param>
    /// <param name="last">The last index.</param>
    /// <param name="buffer">The buffer to copy the entries to if they span chunks. It grows as needed.</param>
    public EntrySlice GetRange(LogIndex first, LogIndex last, ref Entry[] buffer)
    {
        EntrySlice slice = Slice(first, last, long.MaxValue / 2);
        int count = (int)(last.Value - first.Value + 1);
        if (slice.Entries.Length == count)
            return slice;
        if (buffer.Length < count)
            buffer = new Entry[count];
        int copied = 0;
        long bytes = 0;
        while (true)
        {
            slice.Entries.CopyTo(buffer.AsMemory(copied));
            copied += slice.Entries.Length;
            bytes += slice.Bytes;
            if (copied == count)
                return new EntrySlice(buffer.AsMemory(0, count), bytes, null);
            slice = Slice(new LogIndex(first.Value + copied), last, long.MaxValue / 2);
        }
    }

    /// <summary>
    /// Returns the cumulative bytes through an index, on the scale of <see cref="EndBytes"/>. For an index before the window, returns the bytes at
    /// the window's start.
    /// </summary>
    public long BytesThrough(LogIndex index)
    {
        if (index < First)
            return StartBytes;
        (EntryChunk chunk, int offset) = Find(index);
        return chunk.BytesThrough(offset);
    }

    /// <summary>Checks that the chunks are contiguous and reach the end of the log.</summary>
    public void Audit(LogTermMap terms)
    {
        LogIndex next = First;
        long bytes = _chunks.Count == 0 ? 0 : _chunks[0].StartBytes;
        for (int i = 0; i < _chunks.Count; i++)
        {
            EntryChunk chunk = _chunks[i];
            Invariant.Check(chunk.First == next && chunk.StartBytes == bytes);
            Invariant.Check(chunk.Count > 0 && (chunk.IsFull || chunk == _lastChunk));
            chunk.Audit(terms);
            (next, bytes) = (chunk.End, chunk.EndBytes);
        }
        Invariant.Check(next == End && End == terms.Last.Next && (bytes == EndBytes || _chunks.Count == 0));
    }

    private void ReleaseChunks(int start, int count)
    {
        for (int i = start; i < start + count; i++)
            _chunks[i].Release();
        _chunks.RemoveRange(start, count);
        _lastChunk = _chunks.Count == 0 ? null : _chunks[^1];
    }

    private long StartBytes => _chunks.Count == 0 ? EndBytes : _chunks[0].StartBytes;

    private (EntryChunk Chunk, int Offset) Find(LogIndex index)
    {
        Invariant.Check(Contains(index));
        if (index >= _lastChunk!.First)
            return (_lastChunk, (int)(index.Value - _lastChunk.First.Value));
        (int low, int high) = (0, _chunks.Count - 1);
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            (low, high) = _chunks[middle].First <= index ? (middle, high) : (low, middle - 1);
        }
        return (_chunks[low], (int)(index.Value - _chunks[low].First.Value));
    }
}
