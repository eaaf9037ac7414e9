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
    private readonly LinkedList<WindowPart> _parts = new();
    private long _bytes;

    // The last batch, for reuse: watches of the same keys wake together and read one after another. Cleared when the window advances.
    private (Watcher? For, long From, WatchBatch? Batch) _last;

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
        (_bytes, End, _last) = (0, end, default);
    }

    /// <summary>Appends changes that were read starting at <see cref="End"/>.</summary>
    /// <returns>The changes.</returns>
    public IReadOnlyList<WatchEvent> Append(ChangeBatch read, WatchCover cover)
    {
        WindowPart part = new(read, End, read.NextRevision, cover);
        long before = _parts.Last?.Value.Bytes ?? 0;
        bool isGathered = _parts.Last?.Value.TryAppend(part, bytesMax / 16) == true;
        _bytes += isGathered ? _parts.Last!.Value.Bytes - before : _parts.AddLast(part).Value.Bytes;
        (End, _last) = (part.End, default);
        while (_bytes > bytesMax)
        {
            _bytes -= _parts.First!.Value.Bytes;
            _parts.RemoveFirst();
        }
        return part.Changes;
    }

    /// <summary>Prepends changes that were read up to <see cref="Start"/>, if there is room.</summary>
    /// <returns>Whether the changes were added.</returns>
    public bool TryPrepend(ChangeBatch read, long from, WatchCover cover)
    {
        WindowPart part = new(read, from, Start, cover);
        if (read.NextRevision < Start || part.Bytes > BytesLeft)
            return false;
        _parts.AddFirst(part);
        _bytes += part.Bytes;
        return true;
    }

    /// <summary>Collects one batch of changes for a watch, starting at its next revision.</summary>
    /// <returns>The batch, which other watches may share. Null if the window does not cover the watch's revision or keys.</returns>
    public WatchBatch? Collect(Watcher watcher)
    {
        if (_last.From == watcher.Next && _last.For?.IsLike(watcher) == true)
            return _last.Batch;
        List<WatchEvent> events = [];
        long next = Collect(watcher, events);
        if (next == 0)
            return null;
        _last = (watcher, watcher.Next, new WatchBatch { Revision = next - 1, Events = events.AsReadOnly() });
        return _last.Batch;
    }

    // Returns the next revision to read, or 0 if the window does not cover the watch.
    private long Collect(Watcher watcher, List<WatchEvent> events)
    {
        if (watcher.Next < Start || watcher.Next >= End)
            return 0;
        bool needsPrevious = watcher.Options.IncludePrevious;
        long bytes = 0;
        long last = 0;
        LinkedListNode<WindowPart> at = _parts.Last!;
        while (at.Value.Start > watcher.Next)
            at = at.Previous!;
        for (LinkedListNode<WindowPart>? place = at; place is not null; place = place.Next)
        {
            if (!place.Value.Cover.Covers(watcher))
                return place == at ? 0 : place.Value.Start;
            foreach (WatchEvent change in place.Value.Of(watcher.Keys, watcher.Next))
            {
                if (bytes >= watcher.Options.BatchBytesMax && change.Revision != last)
                    return last + 1;
                last = change.Revision;
                bytes += change.Key.Length + (change.Current?.Value.Length ?? 0) + (needsPrevious ? change.Previous?.Value.Length ?? 0 : 0);
                if (watcher.Wants(change))
                    events.Add(needsPrevious || change.Previous is null ? change : change.WithoutPrevious);
            }
        }
        return End;
    }
}
