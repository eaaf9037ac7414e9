using System.Runtime.CompilerServices;
using RaftKv.Coordination;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Builds a feed from a read at one revision and a watch of the later ones.</summary>
internal sealed class FeedReader(IKeyValueStore store, KeyRange keys, FeedOptions options)
{
    // Values that are dropped faster than they can be read would otherwise cause a busy loop of resets.
    private static readonly TimeSpan ResetIntervalMin = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _clock = StoreEnvironment.TimeProviderOf(store);

    public async IAsyncEnumerable<FeedEvent> ReadAsync(string? cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        for (; ; cursor = null)
        {
            long startedAt = _clock.GetTimestamp();
            IAsyncEnumerator<FeedEvent> events = ReadUntilGapAsync(cursor, cancellationToken).GetAsyncEnumerator(cancellationToken);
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
            if (cursor is null && ResetIntervalMin - _clock.GetElapsedTime(startedAt) is { Ticks: > 0 } pause)
                await InPlaceTask.Delay(pause, _clock).OrCanceled(cancellationToken).ConfigureAwait(false);
        }
    }

    private static FeedEvent CreateMarker(FeedEventKind kind, FeedPosition position, FeedCursorCodec codec) =>
        new() { Kind = kind, Cursor = codec.Encode(position), Revision = position.Revision };

    private static FeedEvent CreateChange(ReadOnlyMemory<byte> key, long revision, KeyValue? current, string cursor) => new()
    {
        Kind = current is null ? FeedEventKind.Delete : FeedEventKind.Put,
        Cursor = cursor,
        Revision = revision,
        Key = key,
        Current = current,
    };

    private async IAsyncEnumerable<FeedEvent> ReadUntilGapAsync(string? cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        FeedCursorCodec codec =
            new(await StoreEnvironment.ReadHistoryIdAsync(store, cancellationToken).ConfigureAwait(false), keys, options.ChangesOnly);
        // The read is linearizable, so a newer cursor cannot come from a member that is merely ahead of this one.
        long currentRevision = (await ProbeAsync(revision: 0, cancellationToken).ConfigureAwait(false)).Revision;
        if (codec.Decode(cursor) is { } position && position.LastSeenRevision <= currentRevision)
        {
            // The watch would accept the compacted revision itself, although etcd may have discarded that revision's deletes.
            await ProbeAsync(position.Revision, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            position = new FeedPosition(currentRevision, IsInSnapshot: !options.ChangesOnly);
            yield return CreateMarker(FeedEventKind.Reset, position, codec);
        }
        if (position.IsInSnapshot)
        {
            long number = 0;
            RangeOptions snapshot = new() { Revision = position.Revision };
            await foreach (KeyValue pair in store.EnumerateAsync(keys, snapshot, cancellationToken).ConfigureAwait(false))
            {
                if (++number > position.Delivered)
                    yield return CreateChange(pair.Key, pair.ModRevision, pair, codec.Encode(position with { Delivered = number }));
            }
            position = new FeedPosition(position.Revision);
        }
        await foreach (FeedEvent next in FollowAsync(position, codec, cancellationToken).ConfigureAwait(false))
            yield return next;
    }

    private async IAsyncEnumerable<FeedEvent> FollowAsync(
        FeedPosition position, FeedCursorCodec codec, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (WatchBatch? batch in WatchWithTicksAsync(position.Revision + 1, cancellationToken).ConfigureAwait(false))
        {
            if (batch is null)
            {
                if (position.Delivered == 0)
                    yield return CreateMarker(FeedEventKind.Progress, position, codec);
                continue;
            }
            IReadOnlyList<WatchEvent> changes = batch.Events;
            for (int index = 0, number = 0; index < changes.Count; index++)
            {
                WatchEvent change = changes[index];
                number = index > 0 && changes[index - 1].Revision == change.Revision ? number + 1 : 1;
                if (change.Revision == position.Revision + 1 && number <= position.Delivered)
                    continue;
                // A watch delivers a dropped value as an empty one. A read of it throws CompactedException.
                if (change.Current is { Value.IsEmpty: true })
                    await store.GetAsync(change.Key, new ReadOptions { Revision = change.Revision }, cancellationToken).ConfigureAwait(false);
                bool endsRevision = index + 1 == changes.Count || changes[index + 1].Revision != change.Revision;
                position = endsRevision ? new FeedPosition(change.Revision) : new FeedPosition(change.Revision - 1, number);
                yield return CreateChange(change.Key, change.Revision, change.Current, codec.Encode(position));
            }
            if (batch.Revision > position.Revision)
                position = new FeedPosition(batch.Revision);
        }
    }

    // Yields null at once, and again after each progress interval.
    private async IAsyncEnumerable<WatchBatch?> WatchWithTicksAsync(long fromRevision, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        yield return null;
        using CancellationTokenSource stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ProgressDemand demand = new();
        WatchOptions watchOptions = new() { FromRevision = fromRevision, ReportsProgress = true, ProgressDemand = demand, RequiresLeader = true };
        IAsyncEnumerator<WatchBatch> batches = store.WatchAsync(keys, watchOptions, stopSource.Token).GetAsyncEnumerator(stopSource.Token);
        Task<bool>? nextBatch = null;
        try
        {
            bool hasDemanded = false;
            for (Task tick = InPlaceTask.Delay(options.ProgressInterval / 2, _clock); ;)
            {
                nextBatch ??= batches.MoveNextAsync().AsTaskInPlace();
                await InPlaceTask.WhenAny(nextBatch, tick).ConfigureAwait(false);
                if (nextBatch.IsCompleted)
                {
                    if (!await nextBatch.ConfigureAwait(false))
                        yield break;
                    nextBatch = null;
                    yield return batches.Current;
                }
                if (!tick.IsCompleted)
                    continue;
                tick = InPlaceTask.Delay(options.ProgressInterval / 2, _clock);
                hasDemanded = !hasDemanded;
                if (!hasDemanded)
                {
                    yield return null;
                    continue;
                }
                // Ask for one progress report halfway through the interval, so that writes to other keys do not each wake every feed.
                demand.AddWaiter();
                demand.RemoveWaiter();
            }
        }
        finally
        {
            // An enumerator cannot be disposed while it waits.
            Cancel(stopSource);
            await (nextBatch ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await batches.DisposeAsync().ConfigureAwait(false);
        }

        // CancelAsync would run the callbacks on the thread pool.
        static void Cancel(CancellationTokenSource source) => source.Cancel();
    }

    private ValueTask<RangeResult> ProbeAsync(long revision, CancellationToken cancellationToken) =>
        store.RangeAsync(keys.FirstPossibleKey(), new RangeOptions { CountOnly = true, Revision = revision }, cancellationToken);
}
