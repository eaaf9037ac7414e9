using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>
/// Reads the store's changes once for all up-to-date watches, and wakes the watches that a change matches. Nothing is queued per watch. A watch reads
/// from the shared window, or from the history if it has fallen behind.
/// </summary>
/// <param name="reader">Reads this member's store.</param>
/// <param name="revisionSignal">Signals the store's current revision.</param>
/// <param name="memory">Limits the size of the window, and the memory for one revision.</param>
/// <param name="time">The clock.</param>
/// <param name="waiterOptions">Controls whether woken watches continue inline.</param>
internal sealed class WatchHub(
    StoreReader reader, RevisionSignal revisionSignal, StoreMemory memory, TimeProvider time, TaskCreationOptions waiterOptions)
{
    /// <summary>The retry interval while the member's state is being rebuilt.</summary>
    public static readonly TimeSpan RetryDelayDuringRebuild = TimeSpan.FromMilliseconds(200);

    private const long ReadBytesMax = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly WaitingWatcherIndex _waitingWatchers = new();
    private readonly RecentChangeWindow _window = new(memory.WatchCacheBytes);
    private readonly HashSet<WatchSet> _watchSets = [];
    private int _watchCount;
    private WatchedKeyCoverage _coverage = WatchedKeyCoverage.None;
    private bool _isFollowingStore;
    private MvccStore? _store;
    private ChangedKeysCache? _changedKeysCache;
    private long _historyReadCount;

    // The oldest revision to which the cache of recent changes can be extended. Older changes would exceed its size limit.
    private long _oldestCacheableRevision;

    /// <summary>The number of active watches.</summary>
    public int WatchCount => Volatile.Read(ref _watchCount);

    /// <summary>The number of history reads, both shared and for single watches.</summary>
    public long HistoryReadCount => Volatile.Read(ref _historyReadCount);

    // The largest revision that is read once for all watches. A larger one would be evicted from the window immediately.
    private long CacheableRevisionBytesMax => Math.Max(memory.WatchCacheBytes, 4 * ReadBytesMax);

    /// <summary>Called when the store was replaced by one at the given revision. Discards the window, which describes the old store.</summary>
    public void OnStoreReplaced(long revision)
    {
        lock (_lock)
            ResetWindow(Math.Min(_window.EndRevisionExclusive, revision + 1));
    }

    public void AddWatchSet(WatchSet watchSet)
    {
        lock (_lock)
            _watchSets.Add(watchSet);
    }

    public void RemoveWatchSet(WatchSet watchSet)
    {
        lock (_lock)
            _watchSets.Remove(watchSet);
    }

    /// <summary>Called when the store is closed. Wakes all sets, including those that have no watch.</summary>
    public void OnStoreClosed()
    {
        WatchSet[] sets;
        lock (_lock)
            sets = [.. _watchSets];
        foreach (WatchSet watchSet in sets)
            watchSet.Wake(null);
    }

    public void Register(Watcher watcher)
    {
        // If the watch starts after the compacted revision, it may keep reading from the window even after a later compaction.
        watcher.HasPassedCompactionCheck = watcher.NextRevision > reader.CompactedRevision;
        lock (_lock)
        {
            _watchCount++;
            _coverage = _coverage.ExpandToCover(watcher);
        }
    }

    /// <summary>Copies the changes that a compaction is about to remove into the window, as far as they fit. Runs on the apply thread.</summary>
    public void CacheChangesBeforeCompaction(MvccStore store)
    {
        if (WatchCount == 0)
            return;
        List<Watcher> watchersToWake = [];
        try
        {
            for (long bytesLeft = CacheableRevisionBytesMax; bytesLeft > 0 && IsWindowBehind(store) && TryAdvanceWindow(store, watchersToWake);)
                bytesLeft -= ReadBytesMax;
        }
        catch (StorageException)
        {
            // Each watch hits the same error on its own read, and reports it.
        }
        foreach (Watcher watcher in watchersToWake)
            watcher.Wake();
    }

    /// <summary>Wakes all waiting watches, so that each attempts a read and gets the store's error.</summary>
    public void WakeAll()
    {
        List<Watcher> watchersToWake = [];
        lock (_lock)
            _waitingWatchers.TakeAll(_window.EndRevisionExclusive, watchersToWake);
        foreach (Watcher watcher in watchersToWake)
            watcher.Wake();
    }

    public void Unregister(Watcher watcher)
    {
        lock (_lock)
        {
            if (--_watchCount > 0)
                return;
            ResetWindow(_window.EndRevisionExclusive);
            (_coverage, _changedKeysCache) = (WatchedKeyCoverage.None, null);
        }
    }

    /// <summary>
    /// Completes when a watch may have changes. <see cref="Watcher.NextRevision"/> is advanced past revisions that do not match the watch.
    /// </summary>
    /// <returns>The reason why the store is closed, or null while it is open.</returns>
    public async Task<Exception?> WaitForChangesAsync(Watcher watcher, CancellationToken cancellationToken)
    {
        watcher.WakeSignal = new TaskCompletionSource(waiterOptions);
        if (TryStartWaiting(watcher))
        {
            try
            {
                await watcher.WakeSignal.Task.OrCanceled(cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                StopWaiting(watcher);
            }
        }
        return revisionSignal.CloseReason;
    }

    /// <summary>
    /// Registers a watch to be woken when it may have changes. <see cref="Watcher.NextRevision"/> is advanced past revisions that do not match it.
    /// </summary>
    /// <returns>Whether the watch is now waiting. False if it may already have changes, the store is closed, or the member is a witness.</returns>
    public bool TryStartWaiting(Watcher watcher)
    {
        bool startsFollowing;
        bool isWaiting;
        lock (_lock)
        {
            if (revisionSignal.CloseReason is not null || reader.IsWitness)
                return false;
            startsFollowing = !_isFollowingStore;
            _isFollowingStore = true;
            if (startsFollowing && _window.EndRevisionExclusive <= revisionSignal.Revision)
                ResetWindow(revisionSignal.Revision + 1);
            isWaiting = watcher.NextRevision >= _window.EndRevisionExclusive;
            if (isWaiting)
                _waitingWatchers.Add(watcher);
        }
        if (startsFollowing)
            _ = FollowStoreAsync();
        return isWaiting;
    }

    public void StopWaiting(Watcher watcher)
    {
        lock (_lock)
            _waitingWatchers.Remove(watcher);
    }

    /// <summary>Makes a waiting watch report the revisions that it has skipped for lack of a <see cref="ProgressDemand"/>, and later ones.</summary>
    public void ResumeProgress(Watcher watcher)
    {
        lock (_lock)
        {
            if (watcher.WaitListNode.List is null)
                return;
            _waitingWatchers.Remove(watcher);
            if (watcher.NextRevision >= _window.EndRevisionExclusive)
            {
                _waitingWatchers.Add(watcher);
                return;
            }
            watcher.NextRevision = _window.EndRevisionExclusive - 1;
        }
        watcher.Wake();
    }

    /// <summary>Moves a watch back to an earlier revision.</summary>
    /// <returns>Whether the watch was waiting. If so, the caller must wake it.</returns>
    public bool Rewind(Watcher watcher, long nextRevision)
    {
        lock (_lock)
        {
            bool wasWaiting = watcher.WaitListNode.List is not null;
            _waitingWatchers.Remove(watcher);
            watcher.NextRevision = nextRevision;
            return wasWaiting;
        }
    }

    /// <summary>Returns the revision up to which all given watches have received their changes, or 0 if any of them has unread changes.</summary>
    public long GetDeliveredRevision(IEnumerable<Watcher> watchers)
    {
        lock (_lock)
        {
            long endRevision = _isFollowingStore ? _window.EndRevisionExclusive : revisionSignal.Revision + 1;
            return watchers.Any(watcher => watcher.WaitListNode.List is null || watcher.NextRevision > endRevision) ? 0 : endRevision - 1;
        }
    }

    /// <summary>Reads a watch's next batch, and advances the watch.</summary>
    /// <exception cref="CompactedException">The watch's next revision was compacted.</exception>
    public WatchBatch Read(Watcher watcher)
    {
        // Most watches find their changes in the window, and need not access the store.
        WatchBatch? batch;
        lock (_lock)
            batch = watcher.HasPassedCompactionCheck && reader.CanStillServeFrom(_store) ? _window.CollectChanges(watcher) : null;
        batch ??= ReadBatchFromStore(watcher);
        (watcher.NextRevision, watcher.HasPassedCompactionCheck) = (batch.Revision + 1, true);
        return batch;
    }

    private bool IsWindowBehind(MvccStore store)
    {
        lock (_lock)
            return _isFollowingStore && _window.EndRevisionExclusive <= store.Revision;
    }

    private WatchBatch ReadBatchFromStore(Watcher watcher) => reader.WithPinnedStore(store =>
    {
        // A new watch is rejected for a compacted revision, even if the window still has it. A running watch may use the window, so that it misses
        // nothing. A new watch also bypasses the window at the compacted revision itself, whose previous values were discarded.
        bool mustBypassWindow = !watcher.HasPassedCompactionCheck && watcher.NextRevision <= store.CompactedRevision;
        ChangedKeysCache? changedKeysCache;
        lock (_lock)
        {
            ResetIfStoreReplaced(store);
            if (watcher.NextRevision < _window.StartRevision)
                ExtendWindowBack(store, watcher.NextRevision);
            if (!mustBypassWindow && _window.CollectChanges(watcher) is { } batch)
                return batch;
            changedKeysCache = _watchCount > 1 && memory.WatchCacheBytes >= ChangedKeysPage.BytesTarget
                ? _changedKeysCache ??= new ChangedKeysCache(memory.WatchCacheBytes)
                : null;
        }
        using MvccReadTransaction view = store.BeginRead();
        WatchHistoryReader historyReader = new(view, watcher, memory.AnswerBytes);
        WatchBatch changes = historyReader.Read(changedKeysCache);
        Interlocked.Add(ref _historyReadCount, historyReader.ScanCount);
        return changes;
    });

    // Follows the store until no watch remains, or until an error occurs that each watch must see. The next watch that waits restarts it.
    private async Task FollowStoreAsync()
    {
        AmbientContext.Clear();
        List<Watcher> watchersToWake = [];
        bool keepsRunning = true;
        while (keepsRunning)
        {
            long storeGeneration = revisionSignal.StoreGeneration;
            long endRevision;
            lock (_lock)
                endRevision = _window.EndRevisionExclusive;
            bool isClosed = await revisionSignal.WaitForRevisionAsync(endRevision, storeGeneration, default).ConfigureAwait(false) is not null;
            keepsRunning = !isClosed && await TryAdvanceWindowAsync(watchersToWake).ConfigureAwait(false);
            lock (_lock)
            {
                if (!keepsRunning)
                    _waitingWatchers.TakeAll(_window.EndRevisionExclusive, watchersToWake);
                keepsRunning &= _watchCount > 0;
                _isFollowingStore = keepsRunning;
            }
            foreach (Watcher watcher in watchersToWake)
                watcher.Wake();
            watchersToWake.Clear();
        }
    }

    private async Task<bool> TryAdvanceWindowAsync(List<Watcher> watchersToWake)
    {
        try
        {
            return reader.WithPinnedStore(store => TryAdvanceWindow(store, watchersToWake));
        }
        catch (RaftKvException failure) when (failure.Error == RaftKvError.Repairing)
        {
            return await revisionSignal.DelayAsync(RetryDelayDuringRebuild, time).ConfigureAwait(false) is null;
        }
        catch (Exception)
        {
            // Each watch hits the same error on its own read, and reports it.
            return false;
        }
    }

    private bool TryAdvanceWindow(MvccStore store, List<Watcher> watchersToWake)
    {
        lock (_lock)
        {
            ResetIfStoreReplaced(store);
            if (_watchCount == 0)
                return true;
            ChangeBatch changes = Read(store, _coverage.CreateChangeQuery(_window.EndRevisionExclusive, ReadBytesMax, CacheableRevisionBytesMax));
            if (changes.Status == RevisionStatus.Compacted)
                return false;
            if (changes.NextRevision > _window.EndRevisionExclusive)
                _waitingWatchers.TakeProgressWatchers(watchersToWake);
            foreach (WatchEvent change in _window.Append(changes, _coverage))
                _waitingWatchers.TakeMatching(change, watchersToWake);
            if (changes.IsNextTooLarge)
                SkipLargeRevision(store, watchersToWake);
            return true;
        }
    }

    // Skips a revision that is too large for the window. Only its keys are read, to wake the matching watches, which then read it themselves.
    private void SkipLargeRevision(MvccStore store, List<Watcher> watchersToWake)
    {
        long largeRevision = _window.EndRevisionExclusive;
        using MvccReadTransaction view = store.BeginRead();
        if (largeRevision < view.CompactedRevision)
            return;
        _waitingWatchers.TakeProgressWatchers(watchersToWake);
        view.VisitChanges(largeRevision, (revision, kind, key) =>
        {
            if (revision == largeRevision)
                _waitingWatchers.TakeMatching(
                    new WatchEvent { Kind = WatchEvent.KindOf(kind), Key = key.ToArray(), Revision = revision }, watchersToWake);
            return revision == largeRevision;
        });
        ResetWindow(largeRevision + 1);
    }

    // Discards cached changes if the store was replaced, because the new store may have different changes at the same revisions.
    private void ResetIfStoreReplaced(MvccStore store)
    {
        if (_store != store)
        {
            ResetWindow(Math.Min(_window.EndRevisionExclusive, store.Revision + 1));
            (_store, _changedKeysCache) = (store, null);
        }
    }

    private void ResetWindow(long endRevision)
    {
        _window.Reset(endRevision);
        _oldestCacheableRevision = 0;
    }

    // Extends the window backward for a lagging watch. Many watches often resume together from about the same revision, as after a restart.
    private void ExtendWindowBack(MvccStore store, long fromRevision)
    {
        bool isWorthCaching = _watchCount > 1 && _window.BytesLeft > memory.WatchCacheBytes / 2;
        if (!isWorthCaching || fromRevision < _oldestCacheableRevision || fromRevision < store.CompactedRevision)
            return;
        ChangeBatch changes = Read(store, _coverage.CreateChangeQuery(fromRevision, _window.BytesLeft, CacheableRevisionBytesMax));
        if (!_window.TryPrepend(changes, fromRevision, _coverage))
            _oldestCacheableRevision = changes.NextRevision + (changes.IsNextTooLarge ? 1 : 0);
    }

    private ChangeBatch Read(MvccStore store, ChangeQuery query)
    {
        Interlocked.Increment(ref _historyReadCount);
        using MvccReadTransaction snapshot = store.BeginRead();
        return snapshot.ReadChanges(query);
    }
}
