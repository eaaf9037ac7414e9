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
/// <param name="signal">Signals the store's current revision.</param>
/// <param name="memory">Limits the size of the window, and the memory for one revision.</param>
/// <param name="time">The clock.</param>
/// <param name="waiting">Controls whether woken watches continue inline.</param>
internal sealed class WatchHub(StoreReader reader, RevisionSignal signal, StoreMemory memory, TimeProvider time, TaskCreationOptions waiting)
{
    /// <summary>The retry interval while the member's state is being rebuilt.</summary>
    public static readonly TimeSpan RepairPause = TimeSpan.FromMilliseconds(200);

    private const long ReadBytesMax = 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly WatchIndex _index = new();
    private readonly ChangeWindow _window = new(memory.WatchCacheBytes);
    private readonly HashSet<WatchSet> _sets = [];
    private int _watches;
    private WatchCover _cover = WatchCover.None;
    private bool _isFollowing;
    private MvccStore? _store;
    private KeyPages? _pages;
    private long _reads;

    // The oldest revision to which the cache of recent changes can be extended. Older changes would exceed its size limit.
    private long _unreachable;

    /// <summary>The number of active watches.</summary>
    public int Watches => Volatile.Read(ref _watches);

    /// <summary>The number of history reads, both shared and for single watches.</summary>
    public long Reads => Volatile.Read(ref _reads);

    // The largest revision that is read once for all watches. A larger one would be evicted from the window immediately.
    private long SharedRevisionBytesMax => Math.Max(memory.WatchCacheBytes, 4 * ReadBytesMax);

    /// <summary>Called when the store was replaced by one at the given revision. Discards the window, which describes the old store.</summary>
    public void Restart(long revision)
    {
        lock (_lock)
            Forget(Math.Min(_window.End, revision + 1));
    }

    public void Open(WatchSet set)
    {
        lock (_lock)
            _sets.Add(set);
    }

    public void Close(WatchSet set)
    {
        lock (_lock)
            _sets.Remove(set);
    }

    /// <summary>Called when the store is closed. Wakes all sets, including those that have no watch.</summary>
    public void End()
    {
        WatchSet[] sets;
        lock (_lock)
            sets = [.. _sets];
        foreach (WatchSet set in sets)
            set.Wake(null);
    }

    public void Join(Watcher watcher)
    {
        // If the watch starts after the compacted revision, it may keep reading from the window even after a later compaction.
        watcher.HasBegun = watcher.Next > reader.CompactedRevision;
        lock (_lock)
        {
            _watches++;
            _cover = _cover.With(watcher);
        }
    }

    /// <summary>Copies the changes that a compaction is about to remove into the window, as far as they fit. Runs on the apply thread.</summary>
    public void ReadBeforeCompaction(MvccStore store)
    {
        if (Watches == 0)
            return;
        List<Watcher> woken = [];
        try
        {
            for (long left = SharedRevisionBytesMax; left > 0 && IsBehind(store) && TryAdvance(store, woken);)
                left -= ReadBytesMax;
        }
        catch (StorageException)
        {
            // Each watch hits the same error on its own read, and reports it.
        }
        foreach (Watcher watcher in woken)
            watcher.Wake();
    }

    /// <summary>Wakes all waiting watches, so that each attempts a read and gets the store's error.</summary>
    public void Interrupt()
    {
        List<Watcher> woken = [];
        lock (_lock)
            _index.TakeAll(_window.End, woken);
        foreach (Watcher watcher in woken)
            watcher.Wake();
    }

    public void Leave(Watcher watcher)
    {
        lock (_lock)
        {
            if (--_watches > 0)
                return;
            Forget(_window.End);
            (_cover, _pages) = (WatchCover.None, null);
        }
    }

    /// <summary>Completes when a watch may have changes. <see cref="Watcher.Next"/> is advanced past revisions that do not match the watch.</summary>
    /// <returns>The reason why the store is closed, or null while it is open.</returns>
    public async Task<Exception?> UntilNewsAsync(Watcher watcher, CancellationToken cancellationToken)
    {
        watcher.Waiting = new TaskCompletionSource(waiting);
        if (TryWait(watcher))
        {
            try
            {
                await watcher.Waiting.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                StopWaiting(watcher);
            }
        }
        return signal.ClosedBy;
    }

    /// <summary>
    /// Registers a watch to be woken when it may have changes. <see cref="Watcher.Next"/> is advanced past revisions that do not match it.
    /// </summary>
    /// <returns>Whether the watch is now waiting. False if it may already have changes, the store is closed, or the member is a witness.</returns>
    public bool TryWait(Watcher watcher)
    {
        bool begins;
        bool waits;
        lock (_lock)
        {
            if (signal.ClosedBy is not null || reader.IsWitness)
                return false;
            begins = !_isFollowing;
            _isFollowing = true;
            if (begins && _window.End <= signal.Revision)
                Forget(signal.Revision + 1);
            waits = watcher.Next >= _window.End;
            if (waits)
                _index.Add(watcher);
        }
        if (begins)
            _ = FollowAsync();
        return waits;
    }

    public void StopWaiting(Watcher watcher)
    {
        lock (_lock)
            _index.Remove(watcher);
    }

    /// <summary>Moves a watch back to an earlier revision.</summary>
    /// <returns>Whether the watch was waiting. If so, the caller must wake it.</returns>
    public bool Rewind(Watcher watcher, long next)
    {
        lock (_lock)
        {
            bool waited = watcher.Place.List is not null;
            _index.Remove(watcher);
            watcher.Next = next;
            return waited;
        }
    }

    /// <summary>Returns the revision up to which all given watches have received their changes, or 0 if any of them has unread changes.</summary>
    public long Reached(IEnumerable<Watcher> watchers)
    {
        lock (_lock)
        {
            long end = _isFollowing ? _window.End : signal.Revision + 1;
            return watchers.Any(watcher => watcher.Place.List is null || watcher.Next > end) ? 0 : end - 1;
        }
    }

    /// <summary>Reads a watch's next batch, and advances the watch.</summary>
    /// <exception cref="CompactedException">The watch's next revision was compacted.</exception>
    public WatchBatch Read(Watcher watcher)
    {
        // Most watches find their changes in the window, and need not access the store.
        WatchBatch? batch;
        lock (_lock)
            batch = watcher.HasBegun && reader.Serves(_store) ? _window.Collect(watcher) : null;
        batch ??= ReadStore(watcher);
        (watcher.Next, watcher.HasBegun) = (batch.Revision + 1, true);
        return batch;
    }

    private bool IsBehind(MvccStore store)
    {
        lock (_lock)
            return _isFollowing && _window.End <= store.Revision;
    }

    private WatchBatch ReadStore(Watcher watcher) => reader.Use(store =>
    {
        // A new watch is rejected for a compacted revision, even if the window still has it. A running watch may use the window, so that it misses
        // nothing. A new watch also bypasses the window at the compacted revision itself, whose previous values were discarded.
        bool isGone = !watcher.HasBegun && watcher.Next <= store.CompactedRevision;
        KeyPages? pages;
        lock (_lock)
        {
            Know(store);
            if (watcher.Next < _window.Start)
                ReachBack(store, watcher.Next);
            if (!isGone && _window.Collect(watcher) is { } batch)
                return batch;
            pages = _watches > 1 && memory.WatchCacheBytes >= KeyPage.BytesUsual ? _pages ??= new KeyPages(memory.WatchCacheBytes) : null;
        }
        using MvccReadTransaction view = store.BeginRead();
        CatchUp alone = new(view, watcher, memory.AnswerBytes);
        WatchBatch read = alone.Read(pages);
        Interlocked.Add(ref _reads, alone.Walks);
        return read;
    });

    // Follows the store until no watch remains, or until an error occurs that each watch must see. The next watch that waits restarts it.
    private async Task FollowAsync()
    {
        List<Watcher> woken = [];
        bool goesOn = true;
        while (goesOn)
        {
            long restarts = signal.Restarts;
            long end;
            lock (_lock)
                end = _window.End;
            bool isClosed = await signal.ReachAsync(end, restarts, default).ConfigureAwait(false) is not null;
            goesOn = !isClosed && await TryAdvanceAsync(woken).ConfigureAwait(false);
            lock (_lock)
            {
                if (!goesOn)
                    _index.TakeAll(_window.End, woken);
                goesOn &= _watches > 0;
                _isFollowing = goesOn;
            }
            foreach (Watcher watcher in woken)
                watcher.Wake();
            woken.Clear();
        }
    }

    private async Task<bool> TryAdvanceAsync(List<Watcher> woken)
    {
        try
        {
            return reader.Use(store => TryAdvance(store, woken));
        }
        catch (RaftKvException failure) when (failure.Error == RaftKvError.Repairing)
        {
            return await signal.PauseAsync(RepairPause, time).ConfigureAwait(false) is null;
        }
        catch (Exception)
        {
            // Each watch hits the same error on its own read, and reports it.
            return false;
        }
    }

    private bool TryAdvance(MvccStore store, List<Watcher> woken)
    {
        lock (_lock)
        {
            Know(store);
            if (_watches == 0)
                return true;
            ChangeBatch read = Read(store, _cover.From(_window.End, ReadBytesMax, SharedRevisionBytesMax));
            if (read.Status == RevisionStatus.Compacted)
                return false;
            if (read.NextRevision > _window.End)
                _index.TakeAttentive(woken);
            foreach (WatchEvent change in _window.Append(read, _cover))
                _index.Take(change, woken);
            if (read.IsNextTooLarge)
                PassLargeRevision(store, woken);
            return true;
        }
    }

    // Skips a revision that is too large for the window. Only its keys are read, to wake the matching watches, which then read it themselves.
    private void PassLargeRevision(MvccStore store, List<Watcher> woken)
    {
        long large = _window.End;
        using MvccReadTransaction view = store.BeginRead();
        if (large < view.CompactedRevision)
            return;
        _index.TakeAttentive(woken);
        view.VisitChanges(large, (revision, kind, key) =>
        {
            if (revision == large)
                _index.Take(new WatchEvent { Kind = WatchEvent.KindOf(kind), Key = key.ToArray(), Revision = revision }, woken);
            return revision == large;
        });
        Forget(large + 1);
    }

    // Discards cached changes if the store was replaced, because the new store may have different changes at the same revisions.
    private void Know(MvccStore store)
    {
        if (_store != store)
        {
            Forget(Math.Min(_window.End, store.Revision + 1));
            (_store, _pages) = (store, null);
        }
    }

    private void Forget(long end)
    {
        _window.Restart(end);
        _unreachable = 0;
    }

    // Extends the window backward for a lagging watch. Many watches often resume together from about the same revision, as after a restart.
    private void ReachBack(MvccStore store, long from)
    {
        bool isShared = _watches > 1 && _window.BytesLeft > memory.WatchCacheBytes / 2;
        if (!isShared || from < _unreachable || from < store.CompactedRevision)
            return;
        ChangeBatch read = Read(store, _cover.From(from, _window.BytesLeft, SharedRevisionBytesMax));
        if (!_window.TryPrepend(read, from, _cover))
            _unreachable = read.NextRevision + (read.IsNextTooLarge ? 1 : 0);
    }

    private ChangeBatch Read(MvccStore store, ChangeQuery query)
    {
        Interlocked.Increment(ref _reads);
        using MvccReadTransaction snapshot = store.BeginRead();
        return snapshot.ReadChanges(query);
    }
}
