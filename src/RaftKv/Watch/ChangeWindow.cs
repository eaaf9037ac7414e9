using RaftKv.Coordination;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>
/// An in-memory cache of the latest changes, shared by all watches. It covers a contiguous range of revisions. Not thread-safe: the hub's lock guards
/// it.
/// </summary>
/// <param name="bytesMax">The size limit. The oldest revisions are evicted first.</param>
internal sealed class ChangeWindow(long bytesMax)
{
    private readonly LinkedList<ChangeSegment> _parts = new();
    private long _bytes;

    // The last batch, for reuse: watches of the same keys wake together and read one after another. Cleared when the window advances.
    private (Watcher? For, long From, WatchBatch? Batch) _lastBatch;

    /// <summary>The first revision that is covered.</summary>
    public long Start => _parts.First?.Value.Start ?? End;

    /// <summary>The revision after the last one that is covered.</summary>
    public long End { get; private set; }

    /// <summary>The bytes that can be added without evicting anything.</summary>
    public long BytesLeft => bytesMax - _bytes;

    /// <summary>Empties the window, and restarts it at the given revision.</summary>
    public void Restart(long end)
    {
        _parts.Clear();
        (_bytes, End, _lastBatch) = (0, end, default);
    }

    /// <summary>Appends changes that were read starting at <see cref="End"/>.</summary>
    /// <returns>The changes.</returns>
    public IReadOnlyList<WatchEvent> Append(ChangeBatch batch, WatchCoverage coverage)
    {
        ChangeSegment part = new(batch, End, batch.NextRevision, coverage);
        long bytesBefore = _parts.Last?.Value.Bytes ?? 0;
        bool isMerged = _parts.Last?.Value.TryAppend(part, bytesMax / 16) == true;
        _bytes += isMerged ? _parts.Last!.Value.Bytes - bytesBefore : _parts.AddLast(part).Value.Bytes;
        (End, _lastBatch) = (part.End, default);
        while (_bytes > bytesMax)
        {
            _bytes -= _parts.First!.Value.Bytes;
            _parts.RemoveFirst();
        }
        return part.Changes;
    }

    /// <summary>Prepends changes that were read up to <see cref="Start"/>, if there is room.</summary>
    /// <returns>Whether the changes were added.</returns>
    public bool TryPrepend(ChangeBatch batch, long from, WatchCoverage coverage)
    {
        ChangeSegment part = new(batch, from, Start, coverage);
        if (batch.NextRevision < Start || part.Bytes > BytesLeft)
            return false;
        _parts.AddFirst(part);
        _bytes += part.Bytes;
        return true;
    }

    /// <summary>Collects one batch of changes for a watch, starting at its next revision.</summary>
    /// <returns>The batch, which other watches may share. Null if the window does not cover the watch's revision or keys.</returns>
    public WatchBatch? Collect(Watcher watcher)
    {
        if (_lastBatch.From == watcher.NextRevision && _lastBatch.For?.CanShareBatchWith(watcher) == true)
            return _lastBatch.Batch;
        List<WatchEvent> events = [];
        long next = Collect(watcher, events);
        if (next == 0)
            return null;
        _lastBatch = (watcher, watcher.NextRevision, new WatchBatch { Revision = next - 1, Events = events.AsReadOnly() });
        return _lastBatch.Batch;
    }

    // Returns the next revision to read, or 0 if the window does not cover the watch.
    private long Collect(Watcher watcher, List<WatchEvent> events)
    {
        if (watcher.NextRevision < Start || watcher.NextRevision >= End)
            return 0;
        bool needsPrevious = watcher.Options.IncludePrevious;
        long bytes = 0;
        long lastRevision = 0;
        LinkedListNode<ChangeSegment> firstNode = _parts.Last!;
        while (firstNode.Value.Start > watcher.NextRevision)
            firstNode = firstNode.Previous!;
        for (LinkedListNode<ChangeSegment>? node = firstNode; node is not null; node = node.Next)
        {
            if (!node.Value.Coverage.Covers(watcher))
                return node == firstNode ? 0 : node.Value.Start;
            foreach (WatchEvent change in node.Value.ChangesIn(watcher.Keys, watcher.NextRevision))
            {
                if (bytes >= watcher.Options.BatchBytesMax && change.Revision != lastRevision)
                    return lastRevision + 1;
                lastRevision = change.Revision;
                bytes += change.Key.Length + (change.Current?.Value.Length ?? 0) + (needsPrevious ? change.Previous?.Value.Length ?? 0 : 0);
                if (watcher.Accepts(change))
                    events.Add(needsPrevious || change.Previous is null ? change : change.WithoutPrevious);
            }
        }
        return End;
    }
}
