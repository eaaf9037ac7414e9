namespace RaftKv.Raft.Log;

/// <summary>
/// A block of consecutive entries. Each slot is written only once: truncation copies the remaining entries to a new chunk. Slices in messages and in
/// a Ready therefore never change, and need no copy.
/// </summary>
/// <remarks>
/// The holder of a slice pins the chunk. The chunk is reused after the log has released it and all pins are gone. If a slice is never returned, the
/// chunk is left to the garbage collector.
/// </remarks>
/// <param name="pool">The pool that receives the chunk when it is no longer in use.</param>
internal sealed class EntryChunk(EntryChunkPool pool)
{
    public const int EntriesMax = 512;
    private const int InitialCapacity = 8;

    private Entry[] _entries = new Entry[InitialCapacity];
    private long[] _cumulativeBytes = new long[InitialCapacity];
    private int _pinCount;
    private bool _isReleased;
    private long _bytesMax;

    public LogIndex First { get; private set; }

    /// <summary>Entry bytes of the window before this chunk, counted from an arbitrary origin.</summary>
    public long StartBytes { get; private set; }

    public int Count { get; private set; }

    public bool IsFull => Count == EntriesMax || EndBytes - StartBytes >= _bytesMax;

    public LogIndex End => new(First.Value + Count);

    public long EndBytes => Count == 0 ? StartBytes : _cumulativeBytes[Count - 1];

    public Entry this[int offset] => _entries[offset];

    /// <summary>Prepares the chunk for new entries.</summary>
    /// <param name="first">The index of the first entry that will be added.</param>
    /// <param name="startBytes">See <see cref="StartBytes"/>.</param>
    /// <param name="bytesMax">The size at which the chunk is full. The last entry may exceed it.</param>
    public void Initialize(LogIndex first, long startBytes, long bytesMax) =>
        (First, StartBytes, _bytesMax, _isReleased) = (first, startBytes, bytesMax, false);

    public void Pin() => _pinCount++;

    public void Unpin()
    {
        Invariant.Check(_pinCount > 0);
        _pinCount--;
        RecycleIfUnused();
    }

    /// <summary>Releases the log's reference to the chunk.</summary>
    public void Release()
    {
        _isReleased = true;
        RecycleIfUnused();
    }

    public void Add(Entry entry)
    {
        if (Count == _entries.Length)
            Grow();
        long bytes = EndBytes + entry.SizeBytes;
        _cumulativeBytes[Count] = bytes;
        _entries[Count] = entry;
        Count++;
    }

    public EntryChunk CopyPrefix(int count)
    {
        EntryChunk copy = pool.Take(First, StartBytes, _bytesMax);
        for (int i = 0; i < count; i++)
            copy.Add(_entries[i]);
        return copy;
    }

    public long BytesThrough(int offset) => _cumulativeBytes[offset];

    public long BytesBefore(int offset) => offset == 0 ? StartBytes : _cumulativeBytes[offset - 1];

    /// <summary>Returns entries from an offset, limited by count and by size. Returns at least one entry.</summary>
    public EntrySlice Slice(int offset, int countMax, long bytesMax)
    {
        int count = Math.Min(countMax, Count - offset);
        long limit = BytesBefore(offset) + bytesMax;
        if (_cumulativeBytes[offset + count - 1] > limit)
        {
            int found = Array.BinarySearch(_cumulativeBytes, offset, count, limit);
            int fittingCount = found >= 0 ? found - offset + 1 : ~found - offset;
            count = Math.Max(1, fittingCount);
        }
        return new EntrySlice(_entries.AsMemory(offset, count), _cumulativeBytes[offset + count - 1] - BytesBefore(offset), this);
    }

    /// <summary>Checks each entry's index, term and cumulative byte count.</summary>
    public void Audit(LogTermMap terms)
    {
        long bytes = StartBytes;
        for (int i = 0; i < Count; i++)
        {
            Entry entry = _entries[i];
            bytes += entry.SizeBytes;
            Invariant.Check(entry.Index.Value == First.Value + i && _cumulativeBytes[i] == bytes);
            Invariant.Check(entry.Index < terms.Base.Index || terms.Contains(entry.Position));
        }
    }

    private void RecycleIfUnused()
    {
        if (!_isReleased || _pinCount > 0)
            return;
        _isReleased = false;
        // Clear the slots, so that use of a returned slice fails immediately and the entries can be garbage collected.
        _entries.AsSpan(0, Count).Clear();
        Count = 0;
        pool.Add(this);
    }

    private void Grow()
    {
        int capacity = Math.Min(EntriesMax, _entries.Length * 8);
        Entry[] entries = new Entry[capacity];
        long[] endBytes = new long[capacity];
        _entries.AsSpan(0, Count).CopyTo(entries);
        _cumulativeBytes.AsSpan(0, Count).CopyTo(endBytes);
        (_entries, _cumulativeBytes) = (entries, endBytes);
    }
}
