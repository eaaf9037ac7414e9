using RaftKv.Storage.Mvcc;

namespace RaftKv.Housekeeping;

/// <summary>Tracks the size of the history by revision. After a start, each change is measured once.</summary>
/// <param name="stepBytes">The granularity of the measurement.</param>
/// <remarks>Only one thread may measure at a time. Any thread may query.</remarks>
internal sealed class HistorySizeMeter(long stepBytes)
{
    private readonly Lock _lock = new();

    // One mark per step: a revision, and the total bytes measured up to that revision.
    private readonly Queue<(long Revision, long Total)> _sizeSamples = new();
    private long _nextRevision;
    private long _totalBytes;
    private long _bytesAtLastSample;
    private long _compactedBytes;

    /// <summary>The size of the history that has been measured so far.</summary>
    public long MeasuredBytes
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
            while (_sizeSamples.TryPeek(out (long Revision, long Total) sample) && sample.Revision <= revision)
                _compactedBytes = _sizeSamples.Dequeue().Total;
            if (_nextRevision <= revision + 1)
                (_nextRevision, _compactedBytes, _bytesAtLastSample) = (revision + 1, _totalBytes, _totalBytes);
        }
    }

    /// <summary>Measures the next step of the history.</summary>
    /// <returns>Whether there is more to measure.</returns>
    public bool MeasureNextStep(MvccReadTransaction view)
    {
        OnCompacted(view.CompactedRevision);
        view.BeginBackgroundScan();
        long bytes = view.MeasureHistory(_nextRevision, stepBytes, out long nextRevision);
        lock (_lock)
        {
            (_nextRevision, _totalBytes) = (nextRevision, _totalBytes + bytes);
            if (_totalBytes - _bytesAtLastSample >= stepBytes)
                _sizeSamples.Enqueue((nextRevision - 1, _bytesAtLastSample = _totalBytes));
        }
        return nextRevision <= view.Revision;
    }

    /// <summary>
    /// Returns the oldest revision whose compaction leaves at most <paramref name="retainedBytesMax"/> of history, or 0 if none is known.
    /// </summary>
    public long FindCompactionRevision(long retainedBytesMax)
    {
        lock (_lock)
            return _sizeSamples.FirstOrDefault(sample => _totalBytes - sample.Total <= retainedBytesMax).Revision;
    }
}
