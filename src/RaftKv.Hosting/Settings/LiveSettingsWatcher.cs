using System.Threading.Channels;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;
using RaftKv.Watch;

namespace RaftKv.Hosting.Settings;

/// <summary>Loads the keys under a prefix into the configuration, and keeps them up to date.</summary>
internal sealed class LiveSettingsWatcher(
    IKeyValueStore store, string prefix, ValidatingSettingsPublisher publisher, SettingsCatchUpTracker catchUpTracker, ILogger logger,
    IConfiguration? configuration, StoreConfigurationProvider configurationProvider, CancellationToken appStarted)
    : BackgroundService
{
    private static readonly TimeSpan StartupWaitMax = TimeSpan.FromSeconds(5);

    private readonly KeyRange _watchedRange = KeyRange.Prefix(prefix);
    private readonly StartupGracePeriod _startupGrace = new(StoreContext.Of(store).Clock);
    private readonly SemaphoreSlim _publisherLock = new(1);

    // The revision up to which the publisher has seen all changes that it needs.
    private long _processedRevision;

    // The cluster's revision when this replica started, if the first load may be older. It is long.MaxValue until it is known.
    private long _startRevision;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        // One waiting signal covers any number of reloads, so further ones are dropped.
        Channel<bool> reloads = Channel.CreateBounded<bool>(1);
        using IDisposable subscription = ChangeToken.OnChange(() => configuration?.GetReloadToken(), () =>
        {
            if (!configurationProvider.IsPublishingOnThisThread)
                reloads.Writer.TryWrite(true);
        });
        Task retryTask = RetryAfterReloadsAsync(reloads.Reader, stoppingToken);
        Task startTask = FindStartRevisionAsync(stoppingToken);
        try
        {
            if (!DocumentGenerationDetector.IsGenerating)
                await RunAsync(stoppingToken).ConfigureAwait(false);
        }
        finally
        {
            catchUpTracker.MarkStopped();
            reloads.Writer.Complete();
            await Task.WhenAll(retryTask, startTask).ConfigureAwait(false);
        }
    }

    private Task DelayRetryAsync(CancellationToken stoppingToken) =>
        CoordinationRules.DelayRetryAsync(StoreContext.Of(store).Clock, stoppingToken);

    // A member that is still catching up receives old changes through its watch, as if they were new.
    private async Task FindStartRevisionAsync(CancellationToken stoppingToken)
    {
        if (StoreContext.Of(store).MemberStatus is not { IsReady: false })
            return;
        Volatile.Write(ref _startRevision, long.MaxValue);
        while (true)
        {
            try
            {
                RangeResult range = await store.RangeAsync(_watchedRange, new RangeOptions { CountOnly = true }, stoppingToken).ConfigureAwait(false);
                Volatile.Write(ref _startRevision, range.Revision);
                return;
            }
            catch (Exception error) when (stoppingToken.IsCancellationRequested || TransientFailureClassifier.IsStoreClosed(error))
            {
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsRequestFailure(failure))
            {
                // The member itself reports that it has no quorum.
                await DelayRetryAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // A change of another configuration source, such as a file or a second prefix, can make refused settings valid.
    private async Task RetryAfterReloadsAsync(ChannelReader<bool> reloads, CancellationToken stoppingToken)
    {
        await foreach (bool _ in reloads.ReadAllAsync(CancellationToken.None).ConfigureAwait(false))
        {
            await _publisherLock.WaitAsync(CancellationToken.None).ConfigureAwait(false);
            try
            {
                if (publisher is { HasProblems: true, Stored: { } stored })
                    await publisher.UpdateAsync(new(store, stored, stored.Revision, [], stoppingToken), stoppingToken).ConfigureAwait(false);
            }
            catch (Exception error) when (stoppingToken.IsCancellationRequested || error is ObjectDisposedException)
            {
                return;
            }
            finally
            {
                _publisherLock.Release();
            }
        }
    }

    private async Task RunAsync(CancellationToken stoppingToken)
    {
        // Wait until startup has finished. Otherwise a bad value that is read at startup, such as the web server's addresses, would fail every start,
        // and nobody could correct the key. The wait is bounded, because a service may block startup until a setting arrives.
        using (CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(appStarted, stoppingToken))
            await Task.Delay(StartupWaitMax, TimeProvider.System, linkedSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        for (bool allowsStaleRead = true; ;)
        {
            try
            {
                await LoadAndWatchAsync(allowsStaleRead, stoppingToken).ConfigureAwait(false);
            }
            catch (CompactedException)
            {
                // The watch fell behind a compaction. Reload all settings, but not from a proxy's cache, which would repeat the revision.
                allowsStaleRead = false;
            }
            catch (Exception error) when (stoppingToken.IsCancellationRequested || TransientFailureClassifier.IsStoreClosed(error))
            {
                if (!stoppingToken.IsCancellationRequested)
                    HostingLog.SettingsEnded(logger, error.Message);
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsRequestFailure(failure))
            {
                if (!_startupGrace.Excuses(failure))
                    HostingLog.SettingsUnread(logger, failure.Message);
                await DelayRetryAsync(stoppingToken).ConfigureAwait(false);
            }
        }
    }

    // Starts with a serializable read. Stale settings are acceptable at first, and are available without a quorum.
    private async Task LoadAndWatchAsync(bool allowsStaleRead, CancellationToken stoppingToken)
    {
        RangeResult rangeResult = await store.RangeAsync(
            _watchedRange, new RangeOptions { Serializable = allowsStaleRead }, stoppingToken).ConfigureAwait(false);
        Dictionary<string, KeyValue> pairs = [];
        foreach (KeyValue pair in rangeResult.Items)
            pairs[KeyToBase64(pair.Key)] = pair;
        await PublishAsync(pairs, rangeResult.Revision, events: null, stoppingToken).ConfigureAwait(false);

        WatchOptions watchOptions = new() { FromRevision = rangeResult.Revision + 1 };
        await foreach (WatchBatch batch in store.WatchAsync(_watchedRange, watchOptions, stoppingToken).ConfigureAwait(false))
        {
            foreach (WatchEvent change in batch.Events)
            {
                if (change.Current is { } current)
                    pairs[KeyToBase64(current.Key)] = current;
                else
                    pairs.Remove(KeyToBase64(change.Key));
            }
            await PublishAsync(pairs, batch.Revision, batch.Events, stoppingToken).ConfigureAwait(false);
        }
    }

    private async Task PublishAsync(
        Dictionary<string, KeyValue> pairs, long revision, IReadOnlyList<WatchEvent>? events, CancellationToken stoppingToken)
    {
        StoredSettings stored = new(prefix, pairs.Values, events is [.., var last] ? last.Revision : revision);
        long firstRevision = events is [var first, ..] ? first.Revision : _processedRevision + 1;
        SettingsHistory history = new(store, stored, firstRevision, events, stoppingToken)
        {
            PrecedesStart = (events is null && _processedRevision == 0) || firstRevision <= Volatile.Read(ref _startRevision),
        };
        await _publisherLock.WaitAsync(stoppingToken).ConfigureAwait(false);
        try
        {
            await publisher.UpdateAsync(history, stoppingToken).ConfigureAwait(false);
        }
        finally
        {
            _publisherLock.Release();
        }
        if (history.Failure is { } failure)
            throw failure;
        _processedRevision = revision;
        catchUpTracker.RecordPublished(revision, pairs.Count);
    }

    // Uses base64, because different keys that are not valid UTF-8 can decode to the same text.
    private static string KeyToBase64(ReadOnlyMemory<byte> key) => Convert.ToBase64String(key.Span);
}
