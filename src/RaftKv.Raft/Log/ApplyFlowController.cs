namespace RaftKv.Raft.Log;

/// <summary>Hands out committed entries for applying, once each and in order. It limits the bytes that are handed out but not yet applied.</summary>
internal sealed class ApplyFlowController(LogIndex appliedIndex, long bytesMax)
{
    // The most entries that one request reads back from the disk.
    private const int EntriesPerDiskReadMax = 4096;

    private readonly Queue<ApplyBatch> _outstandingBatches = new();
    private ReadOnlyMemory<Entry> _entriesReadFromDisk;
    private LogRange? _pendingDiskReadRange;
    private bool _shouldRetryDiskReadOnTick;

    /// <summary>The limit on <see cref="OutstandingBytes"/>. A single entry may exceed it.</summary>
    public long OutstandingBytesMax { get; set; } = bytesMax;

    /// <summary>The size of the entries that are handed out but not yet applied.</summary>
    public long OutstandingBytes { get; private set; }

    public LogIndex AppliedIndex { get; private set; } = appliedIndex;

    public LogIndex LastIndexSentToApply { get; private set; } = appliedIndex;

    /// <summary>Whether a page can be taken now.</summary>
    public bool HasBatch(RaftLog log, LogIndex commitIndex) =>
        HasCapacity && (!_entriesReadFromDisk.IsEmpty || (HasEntriesToApply(log, commitIndex) && log.IsInMemory(LastIndexSentToApply.Next)));

    /// <summary>Returns the range to read from the disk, if the next entries are neither in memory nor already requested.</summary>
    public LogRange? TakeNextRangeToRead(RaftLog log, LogIndex commitIndex)
    {
        LogIndex firstIndex = LastIndexSentToApply.Next;
        if (!HasEntriesToApply(log, commitIndex) || log.IsInMemory(firstIndex) || !HasCapacity || !_entriesReadFromDisk.IsEmpty
            || _pendingDiskReadRange?.First == firstIndex)
            return null;
        LogIndex lastIndex = LogIndex.Min(log.FirstIndexInMemory.Previous, LogIndex.Min(commitIndex, log.DurableIndex));
        _pendingDiskReadRange = new LogRange(
            firstIndex, LogIndex.Min(lastIndex, new LogIndex(firstIndex.Value + EntriesPerDiskReadMax - 1)), OutstandingBytesMax - OutstandingBytes);
        return _pendingDiskReadRange;
    }

    /// <summary>
    /// Accepts the result of a log read, if it is for the requested range. A read for a peer may start at the same index but include uncommitted
    /// entries, so it is ignored.
    /// </summary>
    public void OnEntriesRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        if (range != _pendingDiskReadRange)
            return;
        // An empty result means that the log cannot be read now. Retry on the next tick.
        _shouldRetryDiskReadOnTick = entries.IsEmpty;
        if (_shouldRetryDiskReadOnTick)
            return;
        _pendingDiskReadRange = null;
        _entriesReadFromDisk = entries;
    }

    public EntrySlice TakeBatch(RaftLog log, LogIndex commitIndex)
    {
        long freeBytes = OutstandingBytesMax - OutstandingBytes;
        EntrySlice batch;
        if (!_entriesReadFromDisk.IsEmpty)
        {
            batch = EntrySlice.FromUnpooledEntries(LimitToBytes(_entriesReadFromDisk, freeBytes));
            _entriesReadFromDisk = _entriesReadFromDisk[batch.Entries.Length..];
        }
        else
            batch = log.Slice(LastIndexSentToApply.Next, LogIndex.Min(commitIndex, log.DurableIndex), freeBytes);
        ReadOnlySpan<Entry> entries = batch.Entries.Span;
        Invariant.Check(entries[0].Index == LastIndexSentToApply.Next && entries[^1].Index <= commitIndex);
        LastIndexSentToApply = entries[^1].Index;
        OutstandingBytes += batch.Bytes;
        // Pin the chunk until the page is applied, because the caller may return the page's Ready earlier.
        batch.Chunk?.Pin();
        _outstandingBatches.Enqueue(new ApplyBatch(LastIndexSentToApply, batch.Bytes, batch.Chunk));
        return batch;
    }

    /// <summary>Records that entries up to an index are applied. Returns true if that frees room to hand out more.</summary>
    public bool ReportApplied(LogIndex index)
    {
        if (index > LastIndexSentToApply)
        {
            throw new InvariantViolationException(
                $"the loop called Applied({index}), but Ready.Apply has delivered entries only through {LastIndexSentToApply}. Apply and report only "
                + "the entries of Ready.Apply, because others may not be committed.");
        }
        bool wasFull = !HasCapacity;
        AppliedIndex = LogIndex.Max(AppliedIndex, index);
        while (_outstandingBatches.TryPeek(out ApplyBatch batch) && batch.LastIndex <= AppliedIndex)
        {
            _outstandingBatches.Dequeue();
            OutstandingBytes -= batch.Bytes;
            batch.Chunk?.Unpin();
        }
        return wasFull && HasCapacity;
    }

    public void Tick()
    {
        if (!_shouldRetryDiskReadOnTick)
            return;
        _shouldRetryDiskReadOnTick = false;
        _pendingDiskReadRange = null;
    }

    public void ResetTo(LogIndex index)
    {
        _outstandingBatches.Clear();
        _entriesReadFromDisk = default;
        _pendingDiskReadRange = null;
        OutstandingBytes = 0;
        AppliedIndex = LastIndexSentToApply = index;
    }

    /// <summary>Checks that the handed-out entries are committed and durable, and that the byte count matches the pages.</summary>
    public void CheckInvariants(RaftLog log, LogIndex commitIndex)
    {
        Invariant.Check(AppliedIndex <= LastIndexSentToApply && LastIndexSentToApply <= commitIndex && LastIndexSentToApply <= log.DurableIndex);
        long bytes = 0;
        LogIndex lastIndex = AppliedIndex;
        foreach (ApplyBatch batch in _outstandingBatches)
        {
            Invariant.Check(batch.LastIndex > lastIndex);
            (lastIndex, bytes) = (batch.LastIndex, bytes + batch.Bytes);
        }
        Invariant.Check(bytes == OutstandingBytes && (_outstandingBatches.Count == 0 || lastIndex == LastIndexSentToApply));
    }

    /// <summary>Whether the byte limit is delaying entries that are ready to apply.</summary>
    public bool IsThrottled(RaftLog log, LogIndex commitIndex) => !HasCapacity && HasEntriesToApply(log, commitIndex);

    private bool HasCapacity => OutstandingBytes < OutstandingBytesMax;

    private bool HasEntriesToApply(RaftLog log, LogIndex commitIndex) => LastIndexSentToApply < LogIndex.Min(commitIndex, log.DurableIndex);

    private static ReadOnlyMemory<Entry> LimitToBytes(ReadOnlyMemory<Entry> entries, long bytesMax)
    {
        ReadOnlySpan<Entry> span = entries.Span;
        int count = 0;
        long bytes = 0;
        while (count < span.Length)
        {
            bytes += span[count].SizeBytes;
            if (count > 0 && bytes > bytesMax)
                break;
            count++;
        }
        return entries[..count];
    }

    private readonly record struct ApplyBatch(LogIndex LastIndex, long Bytes, EntryChunk? Chunk);
}
