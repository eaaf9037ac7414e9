using RaftKv.Coordination;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>
/// An in-memory cache of the latest changes, shared by all watches. It covers a contiguous range of revisions. Not thread-safe: the hub's lock guards
/// it.
/// </summary>
/// <param name="bytesMax">The size limit. The oldest revisions are evicted first.</param>
internal sealed class RecentChangeWindow(long bytesMax)
{
    private readonly LinkedList<ChangeCacheSegment> _segments = new();
    private long _totalBytes;

    // The last batch, for reuse: watches of the same keys wake together and read one after another. Cleared when the window advances.
    private (Watcher? For, long From, WatchBatch? Batch) _lastBatch;

    /// <summary>The first revision that is covered.</summary>
    public long StartRevision => _segments.First?.Value.StartRevision ?? EndRevisionExclusive;

    /// <summary>The revision after the last one that is covered.</summary>
    public long EndRevisionExclusive { get; private set; }

    /// <summary>The bytes that can be added without evicting anything.</summary>
    public long BytesLeft => bytesMax - _totalBytes;

    /// <summary>Empties the window, and restarts it at the given revision.</summary>
    public void Reset(long endRevision)
    {
        _segments.Clear();
        (_totalBytes, EndRevisionExclusive, _lastBatch) = (0, endRevision, default);
    }

    /// <summary>Appends changes that were read starting at <see cref="EndRevisionExclusive"/>.</summary>
    /// <returns>The changes.</returns>
    public IReadOnlyList<WatchEvent> Append(ChangeBatch batch, WatchedKeyCoverage coverage)
    {
        ChangeCacheSegment segment = new(batch, EndRevisionExclusive, batch.NextRevision, coverage);
        long bytesBefore = _segments.Last?.Value.SizeBytes ?? 0;
        bool isMerged = _segments.Last?.Value.TryAppend(segment, bytesMax / 16) == true;
        _totalBytes += isMerged ? _segments.Last!.Value.SizeBytes - bytesBefore : _segments.AddLast(segment).Value.SizeBytes;
        (EndRevisionExclusive, _lastBatch) = (segment.EndRevisionExclusive, default);
        while (_totalBytes > bytesMax)
        {
            _totalBytes -= _segments.First!.Value.SizeBytes;
            _segments.RemoveFirst();
        }
        return segment.Changes;
    }

    /// <summary>Prepends changes that were read up to <see cref="StartRevision"/>, if there is room.</summary>
    /// <returns>Whether the changes were added.</returns>
    public bool TryPrepend(ChangeBatch batch, long fromRevision, WatchedKeyCoverage coverage)
    {
        ChangeCacheSegment segment = new(batch, fromRevision, StartRevision, coverage);
        if (batch.NextRevision < StartRevision || segment.SizeBytes > BytesLeft)
            return false;
        _segments.AddFirst(segment);
        _totalBytes += segment.SizeBytes;
        return true;
    }

    /// <summary>Collects one batch of changes for a watch, starting at its next revision.</summary>
    /// <returns>The batch, which other watches may share. Null if the window does not cover the watch's revision or keys.</returns>
    public WatchBatch? CollectChanges(Watcher watcher)
    {
        if (_lastBatch.From == watcher.NextRevision && _lastBatch.For?.CanShareBatchWith(watcher) == true)
            return _lastBatch.Batch;
        List<WatchEvent> events = [];
        long nextRevision = CollectChanges(watcher, events);
        if (nextRevision == 0)
            return null;
        _lastBatch = (watcher, watcher.NextRevision, new WatchBatch { Revision = nextRevision - 1, Events = events.AsReadOnly() });
        return _lastBatch.Batch;
    }

    // Returns the next revision to read, or 0 if the window does not cover the watch.
    private long CollectChanges(Watcher watcher, List<WatchEvent> events)
    {
        if (watcher.NextRevision < StartRevision || watcher.NextRevision >= EndRevisionExclusive)
            return 0;
        bool needsPreviousValues = watcher.Options.IncludePrevious;
        long batchBytes = 0;
        long lastRevision = 0;
        LinkedListNode<ChangeCacheSegment> firstNode = _segments.Last!;
        while (firstNode.Value.StartRevision > watcher.NextRevision)
            firstNode = firstNode.Previous!;
        for (LinkedListNode<ChangeCacheSegment>? node = firstNode; node is not null; node = node.Next)
        {
            if (!node.Value.Coverage.Covers(watcher))
                return node == firstNode ? 0 : node.Value.StartRevision;
            foreach (WatchEvent change in node.Value.ChangesIn(watcher.Keys, watcher.NextRevision))
            {
                if (batchBytes >= watcher.Options.BatchBytesMax && change.Revision != lastRevision)
                    return lastRevision + 1;
                lastRevision = change.Revision;
                batchBytes += change.Key.Length + (change.Current?.Value.Length ?? 0)
                    + (needsPreviousValues ? change.Previous?.Value.Length ?? 0 : 0);
                if (watcher.Accepts(change))
                    events.Add(needsPreviousValues || change.Previous is null ? change : change.WithoutPrevious);
            }
        }
        return EndRevisionExclusive;
    }
}
