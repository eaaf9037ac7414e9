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
    private long _nextRevision;
    private long _totalBytes;
    private long _bytesAtLastMark;
    private long _compactedBytes;

    /// <summary>The size of the history that has been measured so far.</summary>
    public long Bytes
    {
        get
        {
            lock (_lock)
                return _totalBytes - _compactedBytes;
        }
    }

    /// <summary>Subtracts the compacted revisions from the size.</summary>
    public void OnCompacted(long revision)
    {
        lock (_lock)
        {
            while (_marks.TryPeek(out (long Revision, long Total) mark) && mark.Revision <= revision)
                _compactedBytes = _marks.Dequeue().Total;
            if (_nextRevision <= revision + 1)
                (_nextRevision, _compactedBytes, _bytesAtLastMark) = (revision + 1, _totalBytes, _totalBytes);
        }
    }

    /// <summary>Measures the next step of the history.</summary>
    /// <returns>Whether there is more to measure.</returns>
    public bool Measure(MvccReadTransaction view)
    {
        OnCompacted(view.CompactedRevision);
        long bytes = view.MeasureHistory(_nextRevision, stepBytes, out long nextRevision);
        lock (_lock)
        {
            (_nextRevision, _totalBytes) = (nextRevision, _totalBytes + bytes);
            if (_totalBytes - _bytesAtLastMark >= stepBytes)
                _marks.Enqueue((nextRevision - 1, _bytesAtLastMark = _totalBytes));
        }
        return nextRevision <= view.Revision;
    }

    /// <summary>Returns the oldest revision whose compaction leaves at most <paramref name="bytes"/> of history, or 0 if none is known.</summary>
    public long FindCompactionRevision(long bytes)
    {
        lock (_lock)
            return _marks.FirstOrDefault(mark => _totalBytes - mark.Total <= bytes).Revision;
    }
}
