using System.Diagnostics.CodeAnalysis;
using RaftKv.Machine;
using RaftKv.Transactions;

namespace RaftKv.Watch;

/// <summary>
/// A set of watches that one task can follow, even if there are thousands. Changes are not queued, so a slow consumer uses no additional memory and
/// misses nothing.
/// </summary>
/// <remarks>
/// Call <see cref="WaitAsync"/> and <see cref="TryRead"/> from one task at a time. The other methods are thread-safe. Each watch behaves like
/// <see cref="KeyValueStore.WatchAsync"/>.
/// </remarks>
public sealed class WatchSet : IDisposable
{
    private readonly WatchHub _hub;
    private readonly StoreRequestValidator _validator;
    private readonly RevisionSignal _revisionSignal;
    private readonly TimeProvider _time;
    private readonly TaskCreationOptions _waiterOptions;
    private readonly Lock _lock = new();
    private readonly Dictionary<long, Watcher> _watchersById = [];

    // The watches that may have changes. Each is queued at most once.
    private readonly Queue<Watcher> _wokenWatchers = [];
    private TaskCompletionSource? _changeSignal;
    private bool _isDisposed;

    internal WatchSet(
        WatchHub hub, StoreRequestValidator validator, RevisionSignal revisionSignal, TimeProvider time, TaskCreationOptions waiterOptions)
    {
        (_hub, _validator, _revisionSignal, _time, _waiterOptions) = (hub, validator, revisionSignal, time, waiterOptions);
        hub.AddWatchSet(this);
    }

    /// <summary>Adds a watch.</summary>
    /// <param name="id">An ID for the watch, unique within the set.</param>
    /// <param name="range">The keys.</param>
    /// <param name="options">The start revision and the filters. Default null, for all changes after this call.</param>
    /// <exception cref="ArgumentException">The set already has a watch with this ID.</exception>
    /// <exception cref="InvalidRequestException">The range or the options are invalid.</exception>
    public void Add(long id, KeyRange range, WatchOptions? options = null)
    {
        _validator.CheckRange(range);
        WatchOptions watchOptions = options ?? WatchOptions.Default;
        StoreRequestValidator.CheckBatchBytes(watchOptions.BatchBytesMax);
        if (watchOptions.RequiresLeader)
            throw new InvalidRequestException(RequestError.Contradiction, "A watch in a set cannot require a leader. Use WatchAsync for it.");
        Watcher watcher = new(range, watchOptions, watchOptions.FromRevision == 0 ? _revisionSignal.Revision + 1 : watchOptions.FromRevision)
        {
            OwnerSet = this,
            Id = id,
        };
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (!_watchersById.TryAdd(id, watcher))
                throw new ArgumentException($"The set already has a watch with the ID {id}.", nameof(id));
            _hub.Register(watcher);
        }
        StartWaitingOrWake(watcher);
    }

    /// <summary>Removes a watch.</summary>
    /// <returns>Whether the watch existed.</returns>
    public bool Remove(long id)
    {
        lock (_lock)
        {
            if (!_watchersById.Remove(id, out Watcher? watcher))
                return false;
            Unregister(watcher);
            return true;
        }
    }

    /// <summary>Completes when there may be something to read, or when the set is disposed.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="ObjectDisposedException">The set was disposed before the call.</exception>
    public Task WaitAsync(CancellationToken cancellationToken = default)
    {
        lock (_lock)
        {
            if (_isDisposed)
                return Task.FromException(new ObjectDisposedException(nameof(WatchSet)));
            if (_wokenWatchers.Count > 0 || _revisionSignal.CloseReason is not null)
                return Task.CompletedTask;
            _changeSignal ??= new TaskCompletionSource(_waiterOptions);
            return _changeSignal.Task.OrCanceled(cancellationToken);
        }
    }

    /// <summary>Reads the next changes of one watch. The watches are served in round-robin order.</summary>
    /// <param name="news">The changes, and the watch that they belong to.</param>
    /// <returns>Whether there was anything to read.</returns>
    /// <exception cref="ObjectDisposedException">The store was closed.</exception>
    /// <exception cref="RaftKvException">The member has stopped with a fault.</exception>
    public bool TryRead([NotNullWhen(true)] out WatchNews? news)
    {
        news = null;
        while (news is null && TryTakeWokenWatcher(out Watcher? watcher))
            news = ReadNextChanges(watcher);
        return news is not null;
    }

    /// <summary>Returns changes that the consumer cannot process yet. A later <see cref="TryRead"/> reads them again.</summary>
    /// <param name="news">The last result of <see cref="TryRead"/>.</param>
    /// <exception cref="ArgumentException"><paramref name="news"/> has no changes, or does not belong to a watch in this set.</exception>
    public void PutBack(WatchNews news)
    {
        ArgumentNullException.ThrowIfNull(news);
        if (news.WatcherAndStartRevision is not ({ } watcher, long fromRevision) || watcher.OwnerSet != this)
            throw new ArgumentException("The specified changes do not belong to a watch in this set.", nameof(news));
        if (_hub.Rewind(watcher, fromRevision))
            Wake(watcher);
    }

    /// <summary>Gets the revision that all watches have reached, if all of them are up to date.</summary>
    /// <param name="revision">The revision up to which all changes have been read, or 0 if some are unread.</param>
    /// <returns>Whether everything has been read.</returns>
    public bool TryGetProgress(out long revision)
    {
        lock (_lock)
            revision = _hub.GetDeliveredRevision(_watchersById.Values);
        return revision > 0;
    }

    /// <summary>Removes all watches.</summary>
    public void Dispose()
    {
        _hub.RemoveWatchSet(this);
        lock (_lock)
        {
            _isDisposed = true;
            foreach (Watcher watcher in _watchersById.Values)
                Unregister(watcher);
            _watchersById.Clear();
        }
        Wake(watcher: null);
    }

    /// <summary>Queues a watch that may have changes, and wakes the consumer. Null only wakes the consumer, when the store is closed.</summary>
    internal void Wake(Watcher? watcher)
    {
        TaskCompletionSource? changeSignal;
        lock (_lock)
        {
            if (watcher is not null)
                _wokenWatchers.Enqueue(watcher);
            (changeSignal, _changeSignal) = (_changeSignal, null);
        }
        changeSignal?.TrySetResult();
    }

    private bool TryTakeWokenWatcher([NotNullWhen(true)] out Watcher? watcher)
    {
        if (_revisionSignal.CloseReason is { } reason)
            throw reason;
        lock (_lock)
        {
            while (_wokenWatchers.TryDequeue(out watcher))
            {
                if (!watcher.IsRemoved)
                    return true;
            }
        }
        return false;
    }

    // Returns null if the watch had no changes after all.
    private WatchNews? ReadNextChanges(Watcher watcher)
    {
        long storeRevision = _revisionSignal.Revision;
        long fromRevision = watcher.NextRevision;
        WatchBatch batch;
        try
        {
            batch = _hub.Read(watcher);
        }
        catch (CompactedException compactedError)
        {
            // Another thread may have replaced the watch with a new one that has the same ID.
            lock (_lock)
                return !watcher.IsRemoved && Remove(watcher.Id) ? new WatchNews { Id = watcher.Id, Ended = compactedError } : null;
        }
        catch (RaftKvException failure) when (failure.Error == RaftKvError.Repairing)
        {
            _ = WakeAfterRetryDelayAsync(watcher);
            return null;
        }
        catch
        {
            // Requeue the watch, so that the next read retries it and no change is missed.
            Wake(watcher);
            throw;
        }
        StartWaitingOrWake(watcher);
        return batch.Events.Count > 0 || (watcher.Options.ReportsProgress && batch.Revision >= storeRevision)
            ? new WatchNews { Id = watcher.Id, Batch = batch, WatcherAndStartRevision = (watcher, fromRevision) }
            : null;
    }

    // Retries a watch while the member's state is being rebuilt. The watch resumes at the same revision.
    private async Task WakeAfterRetryDelayAsync(Watcher watcher)
    {
        await _revisionSignal.DelayAsync(WatchHub.RetryDelayDuringRebuild, _time).ConfigureAwait(false);
        Wake(watcher);
    }

    private void StartWaitingOrWake(Watcher watcher)
    {
        if (!_hub.TryStartWaiting(watcher))
            Wake(watcher);
        // Another thread may have removed the watch meanwhile.
        if (watcher.IsRemoved)
            _hub.StopWaiting(watcher);
    }

    private void Unregister(Watcher watcher)
    {
        watcher.IsRemoved = true;
        _hub.StopWaiting(watcher);
        _hub.Unregister(watcher);
    }
}
