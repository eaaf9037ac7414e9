using RaftKv.Machine;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>Reads one batch from the history, for a watch that lags behind the shared <see cref="RecentChangeWindow"/>.</summary>
/// <param name="view">A read view of the store.</param>
/// <param name="watcher">The watch. Its position is not advanced.</param>
/// <param name="revisionBytesMax">The memory limit for the watch's changes of one revision.</param>
internal sealed class WatchHistoryReader(MvccReadTransaction view, Watcher watcher, long revisionBytesMax)
{
    private readonly List<WatchEvent> _events = [];
    private long _bytesRead;

    /// <summary>The number of history scans. Lookups of a single revision are not counted.</summary>
    public int ScanCount { get; private set; }

    /// <param name="changedKeysCache">A shared index of the revisions that match the watch. Null if no other watch would use it.</param>
    /// <exception cref="CompactedException">The watch's next revision was compacted, or is too large.</exception>
    public WatchBatch Read(ChangedKeysCache? changedKeysCache)
    {
        if (watcher.NextRevision < view.CompactedRevision)
            throw new CompactedException(watcher.NextRevision, view.CompactedRevision);
        long nextRevision = changedKeysCache is not null && watcher.NextRevision <= view.Revision
            && TryReadIndexedRevisions(changedKeysCache) is { } endRevision
            ? endRevision
            : ScanHistory();
        return new WatchBatch { Revision = nextRevision - 1, Events = _events };
    }

    private long ScanHistory()
    {
        ScanCount++;
        return Read(watcher.NextRevision, changesMax: 10_000);
    }

    // Reads only the revisions that the index lists for the watch, and returns the next revision. Returns null if a scan would be as fast.
    private long? TryReadIndexedRevisions(ChangedKeysCache changedKeysCache)
    {
        ScanCount += changedKeysCache.GetOrRead(view, watcher.NextRevision, out ChangedKeysPage page) ? 1 : 0;
        if (page.FindRevisionsChanging(watcher.Keys) is not { } revisions)
            return null;
        long endRevision = Math.Min(page.EndRevisionExclusive, view.Revision + 1);
        foreach (long revision in revisions.Where(revision => revision >= watcher.NextRevision && revision < endRevision))
        {
            if (_bytesRead >= watcher.Options.BatchBytesMax || Read(revision, changesMax: 1) == revision)
                return revision;
        }
        return endRevision;
    }

    // Returns the next revision to read.
    private long Read(long fromRevision, int changesMax)
    {
        long bytesMax = Math.Min(revisionBytesMax, watcher.Options.BufferBudget?.RevisionBytesMax ?? long.MaxValue);
        ChangeBatch batch = view.ReadChanges(new ChangeQuery
        {
            FromRevision = fromRevision,
            Key = MvccQueryAdapter.EncodeStart(watcher.Keys),
            RangeEnd = MvccQueryAdapter.EncodeEnd(watcher.Keys),
            WithPrevious = watcher.Options.IncludePrevious,
            BytesMax = watcher.Options.BatchBytesMax,
            ChangesMax = changesMax,
            RevisionBytesMax = bytesMax,
        });
        if (batch.IsNextTooLarge && batch.NextRevision == watcher.NextRevision)
        {
            throw bytesMax < revisionBytesMax
                ? new WatchOverflowException(isBacklog: false)
                : CompactedException.ForOversizedRevision(watcher.NextRevision, revisionBytesMax);
        }
        _events.AddRange(batch.Changes.Select(WatchEvent.Of).Where(watcher.Accepts));
        _bytesRead += batch.Changes.Sum(
            change => (long)change.Current.Key.Length + change.Current.Value.Length + (change.Previous?.Value.Length ?? 0));
        return batch.NextRevision;
    }
}
