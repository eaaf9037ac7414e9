using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// Follows a range: it reads the keys, then delivers their changes, and reads them again after a compaction or a restore. Not thread-safe.
/// </summary>
/// <remarks>It continues on the thread pool, because it calls decorators and may read many keys.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "RunAsync and CloseWatchAsync dispose the watch.")]
internal sealed class RangeFollower(IKeyValueStore store, KeyRange range, FollowerOptions options, CancellationToken cancellationToken)
{
    private readonly RetryBackoff _backoff = new(options.Clock);
    private bool _allowsStaleRead = options.AllowsStaleRead;
    private WatchReader? _watch;
    private Task? _fellBehind;

    // The revision of the last update, or null if the range must be read.
    private long? _revision;

    /// <summary>Applies updates until the token is canceled or a failure is not retried. Both end it with an exception.</summary>
    /// <param name="apply">If it throws and is retried, it next gets the whole range.</param>
    public async Task RunAsync(Func<RangeUpdate, ValueTask> apply)
    {
        try
        {
            while (true)
            {
                RangeUpdate update = await NextAsync().ConfigureAwait(false);
                try
                {
                    await apply(update).ConfigureAwait(false);
                }
                catch (Exception failure)
                {
                    Reload();
                    await RecoverAsync(failure).ConfigureAwait(false);
                }
            }
        }
        finally
        {
            await CloseWatchAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Waits for the next update. The caller must call <see cref="CloseWatchAsync"/> after the last one.</summary>
    public async ValueTask<RangeUpdate> NextAsync()
    {
        while (true)
        {
            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                RangeUpdate? next = _revision is { } revision
                    ? await WatchAsync(revision).ConfigureAwait(false)
                    : await LoadAsync().ConfigureAwait(false);
                if (next is { } update)
                {
                    _revision = update.Revision;
                    return update;
                }
            }
            catch (Exception failure)
            {
                await RecoverAsync(failure).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Makes the next update a read of the whole range.</summary>
    public void Reload() => _revision = null;

    /// <summary>After a read of a small range, makes the watch begin after an earlier revision.</summary>
    public void ResumeAfter(long revision) => _revision = revision;

    /// <summary>Ends the watch. The next update opens another one, so it combines the changes in between.</summary>
    public async ValueTask CloseWatchAsync()
    {
        if (_watch is not { } watch)
            return;
        _watch = null;
        watch.Stop();
        await (_fellBehind ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _fellBehind = null;
        await watch.DisposeAsync().ConfigureAwait(false);
    }

    private async Task RecoverAsync(Exception failure)
    {
        await CloseWatchAsync().ConfigureAwait(false);
        if (failure is CompactedException)
        {
            // A proxy's cache would repeat the compacted revision.
            _allowsStaleRead = false;
            Reload();
            return;
        }
        if (cancellationToken.IsCancellationRequested || !options.ShouldRetry(failure))
            ExceptionDispatchInfo.Throw(failure);
        await PauseAsync().ConfigureAwait(false);
    }

    private async Task PauseAsync()
    {
        await CloseWatchAsync().ConfigureAwait(false);
        if (options.IsSmall)
            Reload();
        await _backoff.DelayAsync(cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<RangeUpdate?> LoadAsync()
    {
        await CloseWatchAsync().ConfigureAwait(false);
        // Stale pages could come from different members, so a stale read is one request too.
        bool isOneRequest = options.IsSmall || _allowsStaleRead;
        RangeOptions readOptions = new() { CountOnly = !isOneRequest, Serializable = _allowsStaleRead };
        RangeResult start = await store.RangeAsync(range, readOptions, cancellationToken).ConfigureAwait(false);
        if (isOneRequest)
            return new RangeUpdate(start.Revision, start.Items.Select(static pair => (pair.KeyText, (KeyValue?)pair)), Events: null);

        // The watch starts before the read, and also continues after it. A new one could find its revision compacted already.
        RangeLoad load = new(start.Revision, start.Count);
        TaskCompletionSource readEnded = new();
        Task forwarding = OpenWatch(start.Revision).ForwardUntilAsync(readEnded.Task, load.Add);
        try
        {
            load.Add(await RangeLoad.ReadPagesAsync(store, range, start.Revision, cancellationToken).ConfigureAwait(false));
        }
        finally
        {
            readEnded.SetResult();
            await forwarding.ConfigureAwait(false);
        }
        RangeUpdate? update;
        while ((update = load.TryMerge()) is null && await ReadBatchAsync().ConfigureAwait(false) is { } batch)
            load.Add(batch);
        return update;
    }

    private async ValueTask<RangeUpdate?> WatchAsync(long afterRevision)
    {
        if (_watch is null)
            OpenWatch(afterRevision);
        return await ReadBatchAsync().ConfigureAwait(false) is { } batch
            ? new RangeUpdate(batch.Revision, batch.Events.Select(ToChange), batch.Events)
            : null;

        static (string, KeyValue?) ToChange(WatchEvent change) => (KeyTextDecoder.Decode(change.Key.Span), change.Current);
    }

    private WatchReader OpenWatch(long afterRevision)
    {
        WatchOptions watchOptions = new()
        {
            FromRevision = afterRevision + 1,
            IncludePrevious = options.IncludePrevious,
            ReportsProgress = options.ProgressDemand is not null,
            ProgressDemand = options.ProgressDemand,
        };
        _watch = new WatchReader(store, range, watchOptions, cancellationToken);
        _fellBehind = options.Check is var (interval, isBehind) ? WaitUntilBehindAsync(interval, isBehind, _watch.Token) : null;
        return _watch;
    }

    // Returns null if the watch has fallen behind, or if the store has ended it without an error.
    private async ValueTask<WatchBatch?> ReadBatchAsync()
    {
        if (_fellBehind is not null && (await InPlaceTask.WhenAny(_fellBehind, _watch!.Next).ConfigureAwait(false)).Is(_fellBehind))
        {
            await _fellBehind.ConfigureAwait(false);
            Reload();
            return null;
        }
        if (await _watch!.Next.ConfigureAwait(false) is not { } batch)
        {
            await PauseAsync().ConfigureAwait(false);
            return null;
        }
        _watch.Advance();
        _backoff.Reset();
        return batch;
    }

    private async Task WaitUntilBehindAsync(TimeSpan interval, Func<CancellationToken, Task<bool>> isBehind, CancellationToken watchToken)
    {
        do
        {
            await InPlaceTask.Delay(interval, options.Clock).OrCanceled(watchToken).InPlace();
        }
        while (!await isBehind(watchToken).InPlace());
    }
}
