using System.Runtime.CompilerServices;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Builds a feed from a read at one revision and a watch of the later ones. An instance lasts until the feed's next reset.</summary>
/// <remarks>Only the <see cref="FeedBuffer"/> refers to undelivered events. If it loses them, they are read again from the feed's position.</remarks>
internal sealed class FeedReader(IKeyValueStore store, KeyRange keys, FeedOptions options, FeedBuffer buffer, HistoryId history)
{
    // Values that are dropped faster than they can be read would otherwise cause a busy loop of resets.
    private static readonly TimeSpan ResetIntervalMin = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _clock = StoreContext.Of(store).Clock;
    private readonly FeedCursorCodec _codec = new(history, StoreContext.Of(store).KeyPrefix, keys, options.ChangesOnly);
    private FeedPosition _position;

    // Why the last watch has ended, or null if the store has ended it.
    private WatchOverflowException? _overflow;

    /// <param name="store">The store.</param>
    /// <param name="keys">The keys.</param>
    /// <param name="cursor">Where to resume, or null.</param>
    /// <param name="options">The feed's options.</param>
    /// <param name="abortConsumer">Closes the connection of a consumer that stalls on a large value while other feeds wait for its memory.</param>
    /// <param name="cancellationToken">Ends the feed.</param>
    public static async IAsyncEnumerable<FeedEvent> ReadAsync(
        IKeyValueStore store, KeyRange keys, string? cursor, FeedOptions options, Action? abortConsumer,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        TimeProvider clock = StoreContext.Of(store).Clock;
        FeedBuffer buffer = new(FeedMemoryBudget.Of(store), abortConsumer);
        for (; ; cursor = null)
        {
            long startedAt = clock.GetTimestamp();
            HistoryId history = await StoreContext.Of(store).ReadHistoryIdAsync(cancellationToken).ConfigureAwait(false);
            FeedReader reader = new(store, keys, options, buffer, history);
            IAsyncEnumerator<FeedEvent> events = reader.ReadUntilGapAsync(cursor, cancellationToken).GetAsyncEnumerator(cancellationToken);
            await using (events.ConfigureAwait(false))
            {
                while (true)
                {
                    try
                    {
                        if (!await events.MoveNextAsync().ConfigureAwait(false))
                            yield break;
                    }
                    catch (Exception gap) when (gap is CompactedException or FutureRevisionException)
                    {
                        break;
                    }
                    yield return events.Current;
                }
            }
            if (cursor is null && ResetIntervalMin - clock.GetElapsedTime(startedAt) is { Ticks: > 0 } pause)
                await InPlaceTask.Delay(pause, clock).OrCanceled(cancellationToken).ConfigureAwait(false);
        }
    }

    private FeedEvent CreateMarker(FeedEventKind kind) => new() { Kind = kind, Cursor = _codec.Encode(_position), Revision = _position.Revision };

    private FeedEvent CreateChange(WatchEvent change) => new()
    {
        Kind = change.Current is null ? FeedEventKind.Delete : FeedEventKind.Put,
        Cursor = _codec.Encode(_position),
        Revision = change.Revision,
        Key = change.Key,
        Current = change.Current,
    };

    private async IAsyncEnumerable<FeedEvent> ReadUntilGapAsync(string? cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // The read is linearizable, so a newer cursor cannot come from a member that is merely ahead of this one.
        long currentRevision = (await ProbeAsync(revision: 0, cancellationToken).ConfigureAwait(false)).Revision;
        if (_codec.Decode(cursor) is { } position && position.LastSeenRevision <= currentRevision)
        {
            _position = position;
            // The watch would accept the compacted revision itself, although etcd may have discarded that revision's deletes.
            await ProbeAsync(position.Revision, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            _position = new FeedPosition(currentRevision, IsInSnapshot: !options.ChangesOnly);
            yield return CreateMarker(FeedEventKind.Reset);
        }
        try
        {
            if (_position.IsInSnapshot)
            {
                await foreach (FeedEvent next in ReadSnapshotAsync(currentRevision, cancellationToken).ConfigureAwait(false))
                    yield return next;
            }
            await foreach (FeedEvent next in FollowAsync(cancellationToken).ConfigureAwait(false))
                yield return next;
        }
        finally
        {
            buffer.Clear();
        }
    }

    private async IAsyncEnumerable<FeedEvent> ReadSnapshotAsync(long connectedRevision, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        FeedPageReader pages = new(store, keys, buffer);
        if (_position.Delivered > 0)
            await pages.SkipAsync(_position.Revision, _position.Delivered, cancellationToken).ConfigureAwait(false);
        SnapshotChangeTracker tracker = new(store, keys, _position.Revision, connectedRevision, buffer, cancellationToken);
        await using (tracker.ConfigureAwait(false))
        {
            for (bool hasAllKeys = false; ;)
            {
                Task step = hasAllKeys
                    ? RequireChangesAsync(tracker, cancellationToken)
                    : pages.LoadAsync(_position.Revision, () => SharingKeyOf(_position), cancellationToken);
                await step.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (step.Exception?.InnerException is CompactedException
                    && await TryMoveSnapshotAsync(tracker, hasAllKeys ? static _ => true : pages.IsPast, cancellationToken)
                        .ConfigureAwait(false) is { } moved)
                {
                    for (int index = 0; EventAt(index, out _) is { } change; index++)
                    {
                        // Only after the last change does the consumer have the keys of one revision, so no other has a cursor that resumes.
                        _position = EventAt(index + 1, out _) is null ? moved : FeedPosition.Unresumable;
                        yield return CreateChange(change);
                    }
                    _position = moved;
                    continue;
                }
                await step.ConfigureAwait(false);
                if (hasAllKeys)
                    break;
                for (int index = 0; EventAt(index, out _) is { } put; index++)
                {
                    pages.ContinueAfter(put.Key);
                    _position = _position with { Delivered = _position.Delivered + 1 };
                    yield return CreateChange(put);
                }
                hasAllKeys = buffer.Chunk?.IsLastPage == true;
                buffer.ReleaseChunk();
            }
        }
        _position = new FeedPosition(_position.Revision);
    }

    // After the first progress event, every change must be delivered, so the history must still have them.
    private async Task RequireChangesAsync(SnapshotChangeTracker tracker, CancellationToken cancellationToken)
    {
        await ProbeAsync(_position.Revision, cancellationToken).ConfigureAwait(false);
        await tracker.RequireOverwrittenValuesAsync(cancellationToken).ConfigureAwait(false);
    }

    // Puts the changes of the delivered keys into the buffer, and returns the position after them. Returns null if the feed must be reset.
    private async Task<FeedPosition?> TryMoveSnapshotAsync(
        SnapshotChangeTracker tracker, Func<ReadOnlyMemory<byte>, bool> isDelivered, CancellationToken cancellationToken)
    {
        buffer.ReleaseChunk();
        if (await tracker.TakeAsync(_position.Revision, isDelivered).ConfigureAwait(false) is not var (changes, addedKeys)
            || await HasHistoryChangedAsync(cancellationToken).ConfigureAwait(false) || !buffer.TryHold(changes))
            return null;
        foreach (WatchEvent change in changes.Events)
            await RequireValueAsync(change, cancellationToken).ConfigureAwait(false);
        return new FeedPosition(changes.Revision, _position.Delivered + addedKeys, IsInSnapshot: true);
    }

    // A watch delivers a dropped value as an empty one. A read of it throws CompactedException. A key's current value is never dropped.
    private async ValueTask RequireValueAsync(WatchEvent change, CancellationToken cancellationToken)
    {
        if (change.Current is { Value.IsEmpty: true }
            && (await store.GetAsync(change.Key, null, cancellationToken).ConfigureAwait(false))?.ModRevision != change.Revision)
            await store.GetAsync(change.Key, new ReadOptions { Revision = change.Revision }, cancellationToken).ConfigureAwait(false);
    }

    private async IAsyncEnumerable<FeedEvent> FollowAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (bool hasBatch in LoadBatchesAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!hasBatch)
            {
                if (_position.Delivered == 0)
                    yield return CreateMarker(FeedEventKind.Progress);
                continue;
            }
            for (int index = 0, number = 1; EventAt(index, out bool endsRevision) is { } change; index++, number = endsRevision ? 1 : number + 1)
            {
                if (change.Revision == _position.Revision + 1 && number <= _position.Delivered)
                    continue;
                await RequireValueAsync(change, cancellationToken).ConfigureAwait(false);
                _position = endsRevision ? new FeedPosition(change.Revision) : new FeedPosition(change.Revision - 1, number);
                yield return CreateChange(change);
            }
            if (buffer.Chunk?.Revision is { } revision && revision > _position.Revision)
                _position = new FeedPosition(revision);
        }
    }

    // Returns null after the chunk's last event, or if the budget has taken the chunk away.
    private WatchEvent? EventAt(int index, out bool endsRevision)
    {
        IReadOnlyList<WatchEvent> events = buffer.Chunk?.Events ?? [];
        endsRevision = index >= events.Count - 1 || events[index + 1].Revision != events[index].Revision;
        return index < events.Count ? events[index] : null;
    }

    // Yields true when the buffer has the next batch, and false when a progress event is due.
    private async IAsyncEnumerable<bool> LoadBatchesAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (true)
        {
            _overflow = null;
            await foreach (bool hasBatch in WatchWithTicksAsync(cancellationToken).ConfigureAwait(false))
                yield return hasBatch;
            buffer.Clear();
            if (_overflow is null)
                yield break;
            if (!_overflow.IsBacklog)
            {
                await buffer.HoldSharedAsync(
                    SharingKeyOf(new FeedPosition(_position.Revision)), () => ReadLargeBatchAsync(cancellationToken), cancellationToken)
                    .ConfigureAwait(false);
                yield return true;
                buffer.ReleaseChunk();
            }
            await RequireResumableAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<FeedChunk> ReadLargeBatchAsync(CancellationToken cancellationToken)
    {
        await RequireResumableAsync(cancellationToken).ConfigureAwait(false);
        WatchOptions watchOptions = new() { FromRevision = _position.Revision + 1, BatchBytesMax = FeedBuffer.BatchBytesMax, RequiresLeader = true };
        await foreach (WatchBatch batch in store.WatchAsync(keys, watchOptions, cancellationToken).ConfigureAwait(false))
            return new FeedChunk(batch.Events, batch.Revision);
        return new FeedChunk([], _position.Revision);
    }

    // A new watch needs the same checks as a cursor, because the store may have been compacted or restored since the last one.
    private async Task RequireResumableAsync(CancellationToken cancellationToken)
    {
        if (await HasHistoryChangedAsync(cancellationToken).ConfigureAwait(false))
            throw new CompactedException(_position.Revision, _position.Revision + 1);
        await ProbeAsync(_position.Revision, cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<bool> HasHistoryChangedAsync(CancellationToken cancellationToken) =>
        await StoreContext.Of(store).ReadHistoryIdAsync(cancellationToken).ConfigureAwait(false) != history;

    // A cursor identifies the history, the range and the position.
    private object SharingKeyOf(FeedPosition position) => (store, StoreContext.Of(store).SharingScope, _codec.Encode(position));

    // Yields false at once, and again after each progress interval. Ends if a batch does not fit into the buffer.
    private async IAsyncEnumerable<bool> WatchWithTicksAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        yield return false;
        ProgressDemand demand = new();
        WatchReader watch = new(store, keys, buffer.CreateWatchOptions(_position.Revision, demand), cancellationToken);
        await using (watch.ConfigureAwait(false))
        {
            bool hasDemanded = false;
            for (Task tick = InPlaceTask.Delay(options.ProgressInterval / 2, _clock); ;)
            {
                await InPlaceTask.WhenAny(watch.Next, tick).ConfigureAwait(false);
                if (watch.Next.IsCompleted)
                {
                    _overflow = watch.Next.Exception?.InnerException as WatchOverflowException;
                    if (_overflow is not null || !TryHold(await watch.Next.ConfigureAwait(false)))
                        yield break;
                    watch.Advance();
                    yield return true;
                }
                if (!tick.IsCompleted)
                    continue;
                tick = InPlaceTask.Delay(options.ProgressInterval / 2, _clock);
                hasDemanded = !hasDemanded;
                if (!hasDemanded)
                {
                    yield return false;
                    continue;
                }
                // Ask for one progress report halfway through the interval, so that writes to other keys do not each wake every feed.
                demand.AddWaiter();
                demand.RemoveWaiter();
            }
        }
    }

    // The batch stays in the budget until the next one arrives, because the watch refers to it for that long.
    private bool TryHold(WatchBatch? batch)
    {
        if (batch is null)
            return false;
        if (!buffer.TryHold(new FeedChunk(batch.Events, batch.Revision)))
            _overflow = new WatchOverflowException(isBacklog: false);
        return _overflow is null;
    }

    private ValueTask<RangeResult> ProbeAsync(long revision, CancellationToken cancellationToken) =>
        store.RangeAsync(keys.FirstPossibleKey(), new RangeOptions { CountOnly = true, Revision = revision }, cancellationToken);
}
