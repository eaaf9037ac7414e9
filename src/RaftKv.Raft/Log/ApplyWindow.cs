namespace RaftKv.Raft.Log;

/// <summary>Hands out committed entries for applying, once each and in order. It limits the bytes that are handed out but not yet applied.</summary>
internal sealed class ApplyWindow(LogIndex applied, long bytesMax)
{
    // The most entries that one request reads back from the disk.
    private const int FetchEntriesMax = 4096;

    private readonly Queue<Page> _pages = new();
    private ReadOnlyMemory<Entry> _fetched;
    private LogRange? _fetching;
    private bool _mayRetry;

    /// <summary>The limit on <see cref="OutstandingBytes"/>. A single entry may exceed it.</summary>
    public long BytesMax { get; set; } = bytesMax;

    /// <summary>The size of the entries that are handed out but not yet applied.</summary>
    public long OutstandingBytes { get; private set; }

    public LogIndex Applied { get; private set; } = applied;

    public LogIndex HandedOut { get; private set; } = applied;

    /// <summary>Whether a page can be taken now.</summary>
    public bool HasPage(RaftLog log, LogIndex commit) =>
        HasCapacity && (!_fetched.IsEmpty || (HasEntriesToApply(log, commit) && log.InWindow(HandedOut.Next)));

    /// <summary>Returns the range to read from the disk, if the next entries are neither in memory nor already requested.</summary>
    public LogRange? NextRangeToRead(RaftLog log, LogIndex commit)
    {
        LogIndex first = HandedOut.Next;
        if (!HasEntriesToApply(log, commit) || log.InWindow(first) || !HasCapacity || !_fetched.IsEmpty || _fetching?.First == first)
            return null;
        LogIndex last = LogIndex.Min(log.WindowFirst.Previous, LogIndex.Min(commit, log.Durable));
        _fetching = new LogRange(first, LogIndex.Min(last, new LogIndex(first.Value + FetchEntriesMax - 1)), BytesMax - OutstandingBytes);
        return _fetching;
    }

    /// <summary>
    /// Accepts the result of a log read, if it is for the requested range. A read for a peer may start at the same index but include uncommitted
    /// entries, so it is ignored.
    /// </summary>
    public void Fetched(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        if (range != _fetching)
            return;
        // An empty result means that the log cannot be read now. Retry on the next tick.
        _mayRetry = entries.IsEmpty;
        if (_mayRetry)
            return;
        _fetching = null;
        _fetched = entries;
    }

    public EntrySlice TakePage(RaftLog log, LogIndex commit)
    {
        long freeBytes = BytesMax - OutstandingBytes;
        EntrySlice page;
        if (!_fetched.IsEmpty)
        {
            page = EntrySlice.WithoutChunk(LimitToBytes(_fetched, freeBytes));
            _fetched = _fetched[page.Entries.Length..];
        }
        else
            page = log.Slice(HandedOut.Next, LogIndex.Min(commit, log.Durable), freeBytes);
        ReadOnlySpan<Entry> entries = page.Entries.Span;
        Invariant.Check(entries[0].Index == HandedOut.Next && entries[^1].Index <= commit);
        HandedOut = entries[^1].Index;
        OutstandingBytes += page.Bytes;
        // Pin the chunk until the page is applied, because the caller may return the page's Ready earlier.
        page.Chunk?.Pin();
        _pages.Enqueue(new Page(HandedOut, page.Bytes, page.Chunk));
        return page;
    }

    /// <summary>Records that entries up to an index are applied. Returns true if that frees room to hand out more.</summary>
    public bool ReportApplied(LogIndex index)
    {
        Invariant.Check(index <= HandedOut);
        bool wasFull = !HasCapacity;
        Applied = LogIndex.Max(Applied, index);
        while (_pages.TryPeek(out Page page) && page.Last <= Applied)
        {
            _pages.Dequeue();
            OutstandingBytes -= page.Bytes;
            page.Chunk?.Unpin();
        }
        return wasFull && HasCapacity;
    }

    public void Tick()
    {
        if (!_mayRetry)
            return;
        _mayRetry = false;
        _fetching = null;
    }

    public void ResetTo(LogIndex index)
    {
        _pages.Clear();
        _fetched = default;
        _fetching = null;
        OutstandingBytes = 0;
        Applied = HandedOut = index;
    }

    /// <summary>Checks that the handed-out entries are committed and durable, and that the byte count matches the pages.</summary>
    public void Audit(RaftLog log, LogIndex commit)
    {
        Invariant.Check(Applied <= HandedOut && HandedOut <= commit && HandedOut <= log.Durable);
        long bytes = 0;
        LogIndex last = Applied;
        foreach (Page page in _pages)
        {
            Invariant.Check(page.Last > last);
            (last, bytes) = (page.Last, bytes + page.Bytes);
        }
        Invariant.Check(bytes == OutstandingBytes && (_pages.Count == 0 || last == HandedOut));
    }

    /// <summary>Whether the byte limit is delaying entries that are ready to apply.</summary>
    public bool IsHeldBack(RaftLog log, LogIndex commit) => !HasCapacity && HasEntriesToApply(log, commit);

    private bool HasCapacity => OutstandingBytes < BytesMax;

    private bool HasEntriesToApply(RaftLog log, LogIndex commit) => HandedOut < LogIndex.Min(commit, log.Durable);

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

    private readonly record struct Page(LogIndex Last, long Bytes, EntryChunk? Chunk);
}
