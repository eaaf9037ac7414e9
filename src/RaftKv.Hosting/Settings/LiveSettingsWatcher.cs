using System.Threading.Channels;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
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
    private readonly Dictionary<string, StoredSettings.NamedPair> _pairsByKey = [];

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
                await FollowAsync(stoppingToken).ConfigureAwait(false);
        }
        finally
        {
            catchUpTracker.MarkStopped();
            reloads.Writer.Complete();
            await Task.WhenAll(retryTask, startTask).ConfigureAwait(false);
        }
    }

    // A member that is still catching up receives old changes through its watch, as if they were new.
    private async Task FindStartRevisionAsync(CancellationToken stoppingToken)
    {
        if (StoreContext.Of(store).MemberStatus is not { IsReady: false })
            return;
        Volatile.Write(ref _startRevision, long.MaxValue);
        for (RetryBackoff backoff = new(StoreContext.Of(store).Clock); ;)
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
                await backoff.DelayAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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

    internal async Task FollowAsync(CancellationToken stoppingToken)
    {
        // Wait until startup has finished. Otherwise a bad value that is read at startup, such as the web server's addresses, would fail every start,
        // and nobody could correct the key. The wait is bounded, because a service may block startup until a setting arrives.
        using (CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(appStarted, stoppingToken))
            await Task.Delay(StartupWaitMax, TimeProvider.System, linkedSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            // Stale settings are acceptable at first, and are available without a quorum.
            FollowerOptions options = new(StoreContext.Of(store).Clock, ShouldRetry) { AllowsStaleRead = true };
            await new RangeFollower(store, _watchedRange, options, stoppingToken).RunAsync(update => PublishAsync(update, stoppingToken))
                .ConfigureAwait(false);
        }
        catch (Exception error) when (stoppingToken.IsCancellationRequested || TransientFailureClassifier.IsStoreClosed(error))
        {
            if (!stoppingToken.IsCancellationRequested)
                HostingLog.SettingsEnded(logger, error.Message);
        }
    }

    private bool ShouldRetry(Exception failure)
    {
        bool retries = TransientFailureClassifier.IsRequestFailure(failure) && !TransientFailureClassifier.IsStoreClosed(failure);
        if (retries && !_startupGrace.Excuses(failure))
            HostingLog.SettingsUnread(logger, failure.Message);
        return retries;
    }

    private async ValueTask PublishAsync(RangeUpdate update, CancellationToken stoppingToken)
    {
        (long revision, IEnumerable<(string, KeyValue?)> changes, IReadOnlyList<WatchEvent>? events) = update;
        if (update.ReplacesAll)
            _pairsByKey.Clear();
        foreach ((string key, KeyValue? pair) in changes)
        {
            if (pair is null)
                _pairsByKey.Remove(key);
            else
                _pairsByKey[key] = new(StoredSettings.NameOf(prefix, key), pair);
        }
        StoredSettings stored = new(prefix, _pairsByKey.Values, events is [.., var last] ? last.Revision : revision);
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
        catchUpTracker.RecordPublished(revision, _pairsByKey.Count);
    }
}
