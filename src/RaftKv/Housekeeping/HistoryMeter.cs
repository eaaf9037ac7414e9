using RaftKv.Storage.Mvcc;

namespace RaftKv.Housekeeping;

/// <summary>Tracks the size of the history by revision. After a start, each change is measured once.</summary>
/// <param name="stepBytes">The granularity of the measurement.</param>
/// <remarks>Only one thread may measure at a time. Any thread may query.</remarks>
internal sealed class HistoryMeter(long stepBytes)
{
    private readonly Lock _lock = new();

    // One mark per step: a revision, and the total bytes measured up to that revision.
    private readonly Queue<(long Revision, long Total)> _marks = new();
    private long _next;
    private long _total;
    private long _marked;
    private long _compacted;

    /// <summary>The size of the history that has been measured so far.</summary>
    public long Bytes
    {
        get
        {
            lock (_lock)
                return _total - _compacted;
        }
    }

    /// <summary>Subtracts the compacted revisions from the size.</summary>
    public void Compacted(long revision)
    {
        lock (_lock)
        {
            while (_marks.TryPeek(out (long Revision, long Total) mark) && mark.Revision <= revision)
                _compacted = _marks.Dequeue().Total;
            if (_next <= revision + 1)
                (_next, _compacted, _marked) = (revision + 1, _total, _total);
        }
    }

    /// <summary>Measures the next step of the history.</summary>
    /// <returns>Whether there is more to measure.</returns>
    public bool Measure(MvccReadTransaction view)
    {
        Compacted(view.CompactedRevision);
        long bytes = view.MeasureHistory(_next, stepBytes, out long next);
        lock (_lock)
        {
            (_next, _total) = (next, _total + bytes);
            if (_total - _marked >= stepBytes)
                _marks.Enqueue((next - 1, _marked = _total));
        }
        return next <= view.Revision;
    }

    /// <summary>Returns the oldest revision whose compaction leaves at most <paramref name="bytes"/> of history, or 0 if none is known.</summary>
    public long Leaving(long bytes)
    {
        lock (_lock)
            return _marks.FirstOrDefault(mark => _total - mark.Total <= bytes).Revision;
    }
}
