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
    private bool _isReleasedByLog;
    private long _bytesMax;

    public LogIndex FirstIndex { get; private set; }

    /// <summary>Entry bytes of the window before this chunk, counted from an arbitrary origin.</summary>
    public long StartByteOffset { get; private set; }

    public int Count { get; private set; }

    public bool IsFull => Count == EntriesMax || EndByteOffset - StartByteOffset >= _bytesMax;

    public LogIndex EndIndex => new(FirstIndex.Value + Count);

    public long EndByteOffset => Count == 0 ? StartByteOffset : _cumulativeBytes[Count - 1];

    public Entry this[int offset] => _entries[offset];

    /// <summary>Prepares the chunk for new entries.</summary>
    /// <param name="firstIndex">The index of the first entry that will be added.</param>
    /// <param name="startByteOffset">See <see cref="StartByteOffset"/>.</param>
    /// <param name="bytesMax">The size at which the chunk is full. The last entry may exceed it.</param>
    public void Initialize(LogIndex firstIndex, long startByteOffset, long bytesMax) =>
        (FirstIndex, StartByteOffset, _bytesMax, _isReleasedByLog) = (firstIndex, startByteOffset, bytesMax, false);

    public void Pin() => _pinCount++;

    public void Unpin()
    {
        Invariant.Check(_pinCount > 0);
        _pinCount--;
        RecycleIfUnused();
    }

    /// <summary>Releases the log's reference to the chunk.</summary>
    public void ReleaseLogReference()
    {
        _isReleasedByLog = true;
        RecycleIfUnused();
    }

    public void Add(Entry entry)
    {
        if (Count == _entries.Length)
            Grow();
        long newEndByteOffset = EndByteOffset + entry.SizeBytes;
        _cumulativeBytes[Count] = newEndByteOffset;
        _entries[Count] = entry;
        Count++;
    }

    public EntryChunk CopyPrefix(int count)
    {
        EntryChunk copy = pool.Rent(FirstIndex, StartByteOffset, _bytesMax);
        for (int i = 0; i < count; i++)
            copy.Add(_entries[i]);
        return copy;
    }

    public long CumulativeBytesThrough(int offset) => _cumulativeBytes[offset];

    public long CumulativeBytesBefore(int offset) => offset == 0 ? StartByteOffset : _cumulativeBytes[offset - 1];

    /// <summary>Returns entries from an offset, limited by count and by size. Returns at least one entry.</summary>
    public EntrySlice Slice(int offset, int countMax, long bytesMax)
    {
        int count = Math.Min(countMax, Count - offset);
        long cumulativeBytesMax = CumulativeBytesBefore(offset) + bytesMax;
        if (_cumulativeBytes[offset + count - 1] > cumulativeBytesMax)
        {
            int searchResult = Array.BinarySearch(_cumulativeBytes, offset, count, cumulativeBytesMax);
            int fittingCount = searchResult >= 0 ? searchResult - offset + 1 : ~searchResult - offset;
            count = Math.Max(1, fittingCount);
        }
        return new EntrySlice(_entries.AsMemory(offset, count), _cumulativeBytes[offset + count - 1] - CumulativeBytesBefore(offset), this);
    }

    /// <summary>Checks each entry's index, term and cumulative byte count.</summary>
    public void CheckInvariants(LogTermMap terms)
    {
        long expectedByteOffset = StartByteOffset;
        for (int i = 0; i < Count; i++)
        {
            Entry entry = _entries[i];
            expectedByteOffset += entry.SizeBytes;
            Invariant.Check(entry.Index.Value == FirstIndex.Value + i && _cumulativeBytes[i] == expectedByteOffset);
            Invariant.Check(entry.Index < terms.PositionBeforeFirstEntry.Index || terms.Contains(entry.Position));
        }
    }

    private void RecycleIfUnused()
    {
        if (!_isReleasedByLog || _pinCount > 0)
            return;
        _isReleasedByLog = false;
        // Clear the slots, so that use of a returned slice fails immediately and the entries can be garbage collected.
        _entries.AsSpan(0, Count).Clear();
        Count = 0;
        pool.Return(this);
    }

    private void Grow()
    {
        int capacity = Math.Min(EntriesMax, _entries.Length * 8);
        Entry[] entries = new Entry[capacity];
        long[] cumulativeBytes = new long[capacity];
        _entries.AsSpan(0, Count).CopyTo(entries);
        _cumulativeBytes.AsSpan(0, Count).CopyTo(cumulativeBytes);
        (_entries, _cumulativeBytes) = (entries, cumulativeBytes);
    }
}
