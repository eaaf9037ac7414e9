namespace RaftKv.Raft.Log;

/// <summary>The core's view of the log: the terms of all entries, the newest entries themselves, and the progress of disk writes.</summary>
internal sealed class RaftLog
{
    private readonly LogTermMap _terms;
    private readonly InMemoryLogWindow _window;
    private readonly List<PendingWrite> _pendingWrites = [];
    private LogIndex _lastIndexSentToDisk;

    // The cumulative bytes through the commit index. It lags if the committed entry was evicted before it was committed.
    private long _cumulativeBytesAtCommit;

    public RaftLog(RaftRestore restoredState)
    {
        _terms = new LogTermMap(restoredState.Base, restoredState.TermRuns, restoredState.Last);
        _window = new InMemoryLogWindow(restoredState.Last);
        _lastIndexSentToDisk = restoredState.Last;
        DurableIndex = restoredState.Last;
    }

    public LogPosition Base => _terms.PositionBeforeFirstEntry;

    public LogPosition LastPosition => _terms.LastPosition;

    public LogIndex LastIndex => _terms.LastIndex;

    /// <summary>The last index up to which the disk is known to match this log.</summary>
    public LogIndex DurableIndex { get; private set; }

    /// <summary>The first entry in memory.</summary>
    public LogIndex FirstIndexInMemory => _window.FirstIndex;

    public bool HasUnwrittenEntries => _lastIndexSentToDisk < LastIndex;

    /// <summary>Whether a batch is being written to the disk.</summary>
    public bool IsWriting => _pendingWrites.Count > 0;

    /// <summary>Bytes of the entries in memory.</summary>
    public long BytesInMemory => _window.Bytes;

    /// <summary>Bytes of the entries that are not known to be on the disk. They are all in memory.</summary>
    public long UnwrittenBytes => _window.EndByteOffset - _window.CumulativeBytesThrough(DurableIndex);

    /// <summary>
    /// The bytes of uncommitted entries appended since startup. An entry that is committed after its eviction still counts, until an entry in memory
    /// is committed.
    /// </summary>
    public long UncommittedBytes => _window.EndByteOffset - _cumulativeBytesAtCommit;

    public Term? TermAt(LogIndex index) => _terms.TermAt(index);

    public bool Contains(LogPosition position) => _terms.Contains(position);

    public LogPosition LastPossibleMatch(LogPosition limit) => _terms.LastPossibleMatch(limit);

    public bool IsInMemory(LogIndex index) => _window.Contains(index);

    public Entry this[LogIndex index] => _window[index];

    public void Append(Entry entry, EntryChunkPool pool)
    {
        _terms.Append(entry.Position);
        _window.Append(entry, pool);
    }

    /// <summary>
    /// Removes an entry and all later entries. A batch in flight may still write removed entries, which must not count as durable, so the batch's
    /// recorded end is lowered. An index that is written twice is durable only after the second write. Test:
    /// RaftLogTests.An_entry_replaced_during_its_write_is_durable_only_after_the_second_write.
    /// </summary>
    public void TruncateFrom(LogIndex index)
    {
        _terms.TruncateFrom(index);
        if (index >= _window.FirstIndex)
            _window.TruncateFrom(index);
        else
            _window.ResetTo(index.Previous);
        _cumulativeBytesAtCommit = Math.Min(_cumulativeBytesAtCommit, _window.EndByteOffset);
        _lastIndexSentToDisk = LogIndex.Min(_lastIndexSentToDisk, index.Previous);
        DurableIndex = LogIndex.Min(DurableIndex, index.Previous);
        for (int i = 0; i < _pendingWrites.Count; i++)
            _pendingWrites[i] = _pendingWrites[i] with { LastIndex = LogIndex.Min(_pendingWrites[i].LastIndex, index.Previous) };
    }

    /// <summary>Returns the entries that are not in any batch yet, and records them under a batch number.</summary>
    /// <param name="readyNumber">The batch's number.</param>
    /// <param name="buffer">The buffer to copy the entries to if they span chunks. It grows as needed.</param>
    public EntrySlice TakeUnwritten(long readyNumber, ref Entry[] buffer)
    {
        if (!HasUnwrittenEntries)
            return default;
        EntrySlice entries = _window.SliceAcrossChunks(_lastIndexSentToDisk.Next, LastIndex, ref buffer);
        _lastIndexSentToDisk = LastIndex;
        _pendingWrites.Add(new PendingWrite(readyNumber, LastIndex));
        return entries;
    }

    /// <summary>Records that batches up to a number are durable. Returns true if <see cref="DurableIndex"/> advanced.</summary>
    public bool OnPersisted(long readyNumber)
    {
        LogIndex previousDurableIndex = DurableIndex;
        int completedCount = 0;
        while (completedCount < _pendingWrites.Count && _pendingWrites[completedCount].ReadyNumber <= readyNumber)
            DurableIndex = LogIndex.Max(DurableIndex, _pendingWrites[completedCount++].LastIndex);
        if (completedCount == _pendingWrites.Count)
            _pendingWrites.Clear();
        else
            _pendingWrites.RemoveRange(0, completedCount);
        Invariant.Check(DurableIndex <= LastIndex);
        return DurableIndex > previousDurableIndex;
    }

    public EntrySlice Slice(LogIndex first, LogIndex last, long bytesMax) => _window.SliceWithinChunk(first, last, bytesMax);

    /// <summary>Updates the byte count for a new commit index.</summary>
    public void OnCommitted(LogIndex index)
    {
        if (index == LastIndex)
            _cumulativeBytesAtCommit = _window.EndByteOffset;
        else if (_window.Contains(index))
            _cumulativeBytesAtCommit = _window.CumulativeBytesThrough(index);
    }

    /// <summary>Evicts durable entries, oldest first, until the window fits a size.</summary>
    /// <param name="bytesMax">The most bytes to keep in memory.</param>
    /// <param name="throughIndex">The last entry that may be evicted.</param>
    public void EvictDurableEntries(long bytesMax, LogIndex throughIndex)
    {
        if (_window.Bytes > bytesMax)
            _window.EvictOldestChunks(bytesMax, LogIndex.Min(DurableIndex, throughIndex));
    }

    /// <summary>Sets the target size of the window.</summary>
    public void SetInMemoryTargetBytes(long bytes) => _window.TargetBytes = bytes;

    public void CompactTo(LogPosition newBase) => _terms.CompactTo(newBase);

    /// <summary>
    /// Called after the log on disk was reset to a position that had not been written yet. The entries after that position are written again.
    /// </summary>
    public void MarkUnwrittenAfter(LogPosition newBase)
    {
        _terms.CompactTo(newBase);
        _lastIndexSentToDisk = newBase.Index;
        DurableIndex = newBase.Index;
        _pendingWrites.Clear();
    }

    public void ResetTo(LogPosition newBase)
    {
        _terms.ResetTo(newBase);
        _window.ResetTo(newBase.Index);
        _cumulativeBytesAtCommit = _window.EndByteOffset;
        _lastIndexSentToDisk = newBase.Index;
        DurableIndex = newBase.Index;
        _pendingWrites.Clear();
    }

    /// <summary>Checks that the terms, the entries and the writes in flight are consistent.</summary>
    public void CheckInvariants()
    {
        _terms.CheckInvariants();
        _window.CheckInvariants(_terms);
        Invariant.Check(DurableIndex <= _lastIndexSentToDisk && _lastIndexSentToDisk <= LastIndex);
        for (int i = 0; i < _pendingWrites.Count; i++)
            Invariant.Check(
                _pendingWrites[i].LastIndex <= _lastIndexSentToDisk && (i == 0 || _pendingWrites[i].ReadyNumber > _pendingWrites[i - 1].ReadyNumber));
    }

    private readonly record struct PendingWrite(long ReadyNumber, LogIndex LastIndex);
}
