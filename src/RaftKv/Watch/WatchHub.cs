using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Watch;

/// <summary>
/// Reads the changes of the store once for all watches that are up to date, and wakes those that a change is for. Nothing is queued for a watch: it
/// takes its changes from what was read, or from the history when it was away for longer.
/// </summary>
/// <param name="reader">Reads this member's store.</param>
/// <param name="signal">Tells how far the store is.</param>
/// <param name="memory">How much of what was read is kept for watches that come later, and how much one revision may take.</param>
/// <param name="time">The clock.</param>
/// <param name="waiting">How woken watches go on.</param>
internal sealed class WatchHub(StoreReader reader, RevisionSignal signal, StoreMemory memory, TimeProvider time, TaskCreationOptions waiting)
{
    /// <summary>How long to wait for a member whose state is being rebuilt before it is asked again.</summary>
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

    // What lies between there and the window is too much for it.
    private long _unreachable;

    /// <summary>Watches that are being followed.</summary>
    public int Watches => Volatile.Read(ref _watches);

    /// <summary>How often the history was read, for one watch or for all.</summary>
    public long Reads => Volatile.Read(ref _reads);

    // A larger revision would not stay in the window.
    private long SharedRevisionBytesMax => Math.Max(memory.WatchCacheBytes, 4 * ReadBytesMax);

    /// <summary>Another store is in the place of this one: what it has from a revision on is yet to be seen.</summary>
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

    /// <summary>The store is closed: sets without a watch are to hear of it too.</summary>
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
        // From here on a compaction takes nothing from it that the window has.
        watcher.HasBegun = watcher.Next > reader.CompactedRevision;
        lock (_lock)
        {
            _watches++;
            _cover = _cover.With(watcher);
        }
    }

    /// <summary>Reads the changes that a compaction is about to remove into the window, as far as they fit, on the applying thread.</summary>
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
            // Each watch meets it when it reads for itself.
        }
        foreach (Watcher watcher in woken)
            watcher.Wake();
    }

    /// <summary>Wakes all waiting watches, so that each reads and learns why the store refuses.</summary>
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

    /// <summary>Completes when there may be something for a watch from <see cref="Watcher.Next"/> on, which moves past what is not for it.</summary>
    /// <returns>Why the store is closed; null while it is not.</returns>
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

    /// <summary>Has a watch woken when there may be something from <see cref="Watcher.Next"/> on, which moves past what is not for it.</summary>
    /// <returns>Whether it waits: false when there may be something at once, or the store is closed.</returns>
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

    /// <summary>Moves a watch back.</summary>
    /// <returns>Whether it was waiting, and so has to be woken.</returns>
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

    /// <summary>Up to which revision all of some watches were given what is for them; 0 while one of them lacks something.</summary>
    public long Reached(IEnumerable<Watcher> watchers)
    {
        lock (_lock)
        {
            long end = _isFollowing ? _window.End : signal.Revision + 1;
            return watchers.Any(watcher => watcher.Place.List is null || watcher.Next > end) ? 0 : end - 1;
        }
    }

    /// <summary>Reads what is for a watch, and moves it on.</summary>
    /// <exception cref="CompactedException">The history no longer has its next revision.</exception>
    public WatchBatch Read(Watcher watcher)
    {
        // Most watches find their changes in memory, and need not enter the store.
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
        // A watch that begins is refused what was given up, though it may still be at hand. One that goes on misses nothing.
        // Of the compacted revision itself, the previous values were given up.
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

    // Ends when nobody watches any more, or when something is in the way that each watch is to be told of; the next one to wait begins it anew.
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
            // Each watch meets it when it reads for itself.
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

    // Its keys alone tell whom to wake. Each of those reads for itself, and the others cost no memory.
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

    // Another member's store in place of this one's may tell the same revisions otherwise.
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

    // Many watches resume at a time, from about the same revision: after this member was started again, for example.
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
