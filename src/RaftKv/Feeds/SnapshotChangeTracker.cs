using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// Keeps the last change of each key while a feed delivers the existing keys. If their revision leaves the history first, these changes bring the
/// consumer to a newer one. If the changes do not fit into the feed's budget, they are lost.
/// </summary>
/// <remarks>A background task adds the changes. It is paused while a method of this class reads them.</remarks>
internal sealed class SnapshotChangeTracker : IAsyncDisposable
{
    private readonly SortedDictionary<ReadOnlyMemory<byte>, TrackedKey> _keys = new(KeyBytesComparer.Instance);
    private readonly ProgressDemand _demand = new();
    private readonly IKeyValueStore _store;
    private readonly FeedBuffer _buffer;
    private readonly WatchReader _watch;
    private readonly long _connectedRevision;
    private (TaskCompletionSource Pause, Task Task) _forwarding;
    private long _revision;
    private bool _isLost;

    public SnapshotChangeTracker(
        IKeyValueStore store, KeyRange keys, long revision, long connectedRevision, FeedBuffer buffer, CancellationToken cancellationToken)
    {
        _store = store;
        _connectedRevision = connectedRevision;
        _buffer = buffer;
        _revision = revision;
        _watch = new WatchReader(store, keys, buffer.CreateWatchOptions(revision, _demand), cancellationToken);
        Resume();
    }

    /// <summary>Removes and returns the changes after a revision, or null if they are lost or no newer revision is reported in time.</summary>
    /// <param name="revision">The revision of the last call's result, or the first one.</param>
    /// <param name="isDelivered">Whether the consumer is past a key. It gets the other keys with their pages.</param>
    /// <returns>The changes, the revision that they reach, and how many keys they add.</returns>
    public async Task<(FeedChunk Changes, int AddedKeys)?> TakeAsync(long revision, Func<ReadOnlyMemory<byte>, bool> isDelivered)
    {
        await PauseAsync().ConfigureAwait(false);
        if (!_isLost && _revision == revision)
            await WaitForBatchAsync().ConfigureAwait(false);
        if (_isLost || _revision == revision)
            return null;
        TrackedKey[] changed = [.. _keys.Values.Where(key => isDelivered(key.Last.Key) && (key.Existed || key.Last.Current is not null))];
        FeedChunk changes = new([.. changed.Select(static key => key.Last).OrderBy(static change => change.Revision)], _revision);
        Forget();
        Resume();
        return (changes, changed.Sum(static key => key.Last.Current is null ? -1 : key.Existed ? 0 : 1));
    }

    /// <summary>Reads one overwritten value of each key, because the store may have dropped it.</summary>
    /// <exception cref="CompactedException">The history lacks such a value.</exception>
    public async Task RequireOverwrittenValuesAsync(CancellationToken cancellationToken)
    {
        await PauseAsync().ConfigureAwait(false);
        TrackedKey[] overwritten = [.. _keys.Values.Where(static key => key.OverwrittenRevision != 0)];
        Resume();
        foreach (TrackedKey key in overwritten)
            await _store.GetAsync(key.Last.Key, new ReadOptions { Revision = key.OverwrittenRevision }, cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await PauseAsync().ConfigureAwait(false);
        await _watch.DisposeAsync().ConfigureAwait(false);
        _buffer.Clear();
    }

    private void Resume()
    {
        TaskCompletionSource pause = new();
        _forwarding = (pause, _watch.ForwardUntilAsync(pause.Task, Add));
    }

    private Task PauseAsync()
    {
        _forwarding.Pause.TrySetResult();
        return _forwarding.Task;
    }

    // By default, etcd reports progress only every ten minutes.
    private async Task WaitForBatchAsync()
    {
        StoreContext context = StoreContext.Of(_store);
        _demand.AddWaiter();
        await InPlaceTask.WhenAny(_watch.Next, InPlaceTask.Delay(context.RequestTimeout, context.Clock)).ConfigureAwait(false);
        _demand.RemoveWaiter();
        if (!_watch.Next.IsCompletedSuccessfully || await _watch.Next.ConfigureAwait(false) is not { } batch)
            return;
        _watch.Advance();
        Add(batch);
    }

    private void Add(WatchBatch batch)
    {
        _revision = batch.Revision;
        foreach (WatchEvent change in batch.Events)
        {
            // A cursor resumes with every change that its consumer has missed, or not at all.
            _isLost = _isLost || change.Revision <= _connectedRevision || !_buffer.TryBuffer(change);
            if (_isLost)
            {
                Forget();
                _watch.Stop();
                return;
            }
            if (_keys.TryGetValue(change.Key, out TrackedKey known))
            {
                _buffer.Unbuffer([known.Last]);
                _keys[change.Key] = new TrackedKey(change, known.Existed, known.Last.Current?.ModRevision ?? known.OverwrittenRevision);
            }
            else
            {
                _keys[change.Key] = new TrackedKey(change, Existed: change.Current is not { Version: 1 }, OverwrittenRevision: 0);
            }
        }
    }

    private void Forget()
    {
        _buffer.Unbuffer([.. _keys.Values.Select(static key => key.Last)]);
        _keys.Clear();
    }

    /// <param name="Last">The key's last change.</param>
    /// <param name="Existed">Whether the key existed before its first change.</param>
    /// <param name="OverwrittenRevision">The revision of an earlier put among the changes, or 0.</param>
    private readonly record struct TrackedKey(WatchEvent Last, bool Existed, long OverwrittenRevision);
}
