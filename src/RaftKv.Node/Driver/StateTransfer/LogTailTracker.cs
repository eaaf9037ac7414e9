using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>Approximates the index at which the last N bytes of the log begin, by recording a mark at regular byte intervals.</summary>
/// <param name="start">The last entry applied before this session. The sizes of earlier entries are unknown.</param>
/// <param name="bytesMax">N, the number of bytes.</param>
internal sealed class LogTailTracker(LogIndex start, long bytesMax)
{
    private const int Parts = 64;

    private readonly Queue<(LogIndex Index, long Total)> _marks = [];
    private LogIndex _start = start;
    private long _total;
    private long _totalAtLastMark;

    /// <summary>
    /// The index at which roughly the last N bytes begin, or zero while the log is not known to exceed N bytes. Entries from before this session
    /// count as zero bytes.
    /// </summary>
    public LogIndex First => _total > bytesMax ? _start : LogIndex.Zero;

    public void Add(ReadOnlySpan<Entry> entries)
    {
        foreach (Entry entry in entries)
        {
            _total += entry.SizeBytes;
            if (_total - _totalAtLastMark <= bytesMax / Parts)
                continue;
            _totalAtLastMark = _total;
            _marks.Enqueue((entry.Index, _total));
        }
        while (_marks.TryPeek(out (LogIndex Index, long Total) mark) && _total - mark.Total > bytesMax)
            _start = _marks.Dequeue().Index;
    }

    /// <summary>Called after a snapshot has replaced the log up to an entry.</summary>
    public void Reset(LogIndex index)
    {
        _marks.Clear();
        (_start, _total, _totalAtLastMark) = (index, 0, 0);
    }
}
