using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Telemetry;
using RaftKv.Watch;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Caching;

/// <summary>
/// A backplane on one key: each notification is a put, and every replica watches the key. FusionCache assumes that no notification is lost, so
/// this class repeats failed puts, resumes an interrupted watch, and resets the local copies if it cannot resume.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds nothing.")]
internal sealed partial class StoreBackplane(
    IKeyValueStore store, string prefix, IFusionCache cache, LocalCacheInvalidator invalidator, CacheTagEntryInitializer tagInitializer,
    TimeProvider time,
    ILogger logger)
    : IFusionCacheBackplane
{
    private static readonly TimeSpan ConnectTimeMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan StuckWatchCheckInterval = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stoppingSource = new();

    // True if the watch had a starting point before the application could use the cache.
    private readonly TaskCompletionSource<bool> _connectedBeforeFirstUse = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<BackplaneSubscriptionOptions> _pendingSubscription = new(
        TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile KeyValue? _lastReceivedPair;
    private BackplaneOutbox _outbox = null!;

    // The revision up to which all notifications were received, or null before the first connection.
    private long? _receivedUpToRevision;
    private long? _lastResumeRevision;

    // The revision of the notification that the last check has seen.
    private long _expectedRevision;

    /// <summary>Installs this backplane in the cache. Waits briefly for the store, so that a normal start does not have to reset the cache.</summary>
    public void AttachToCache()
    {
        _outbox = new BackplaneOutbox(PutNotificationAsync);
        cache.SetupBackplane(this);
        _ = Task.Run(RunAsync);
        _connectedBeforeFirstUse.Task.Wait(ConnectTimeMax);
        _connectedBeforeFirstUse.TrySetResult(false);
    }

    public void Subscribe(BackplaneSubscriptionOptions options) => _pendingSubscription.TrySetResult(options);

    public ValueTask SubscribeAsync(BackplaneSubscriptionOptions options)
    {
        Subscribe(options);
        return default;
    }

    public void Unsubscribe() => _stoppingSource.Cancel();

    public ValueTask UnsubscribeAsync() => new(_stoppingSource.CancelAsync());

    public void Publish(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        PublishAsync(message, options, token).AsTask().GetAwaiter().GetResult();

    public ValueTask PublishAsync(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        new(_outbox.SendAsync(message).WaitAsync(token));

    private static bool HaveSameRevisionAndValue(KeyValue? first, KeyValue? second) =>
        first?.ModRevision == second?.ModRevision && (first is null || first.Value.Span.SequenceEqual(second!.Value.Span));

    private static BackplaneMessage? ParseMessage(KeyValue? pair)
    {
        try
        {
            return pair is { Value.IsEmpty: false } && BackplaneMessage.FromByteArray(pair.Value.ToArray()) is var message && message.IsValid()
                ? message
                : null;
        }
        catch (Exception error) when (error is FormatException or ArgumentException or IndexOutOfRangeException)
        {
            return null;
        }
    }

    [LoggerMessage(302, LogLevel.Warning, "The cache {Cache} receives no invalidations, and may serve stale entries until it reconnects: {Reason}")]
    private static partial void LogInterrupted(ILogger logger, string cache, string reason);

    [LoggerMessage(303, LogLevel.Information, "The cache {Cache} has invalidated its in-memory copies, because it may have missed a notification")]
    private static partial void LogReset(ILogger logger, string cache);

    private async ValueTask<byte[]> GetChannelKeyAsync() =>
        Encoding.UTF8.GetBytes(prefix + (await _pendingSubscription.Task.ConfigureAwait(false)).ChannelName);

    private async Task PutNotificationAsync(byte[] notification) =>
        await store.PutAsync(await GetChannelKeyAsync().ConfigureAwait(false), notification).ConfigureAwait(false);

    private async Task RunAsync()
    {
        StoreContext.EnterSharingScope(store);
        TraceSuppressor.Suppress();
        BackplaneSubscriptionOptions subscription = await _pendingSubscription.Task.ConfigureAwait(false);
        byte[] key = await GetChannelKeyAsync().ConfigureAwait(false);
        string? lastLoggedError = null;
        StartupGracePeriod startupGrace = new(time);
        FollowerOptions options = new(time, ShouldRetry)
        {
            IsSmall = true,
            IncludePrevious = true,
            Check = (StuckWatchCheckInterval, token => IsWatchStuckAsync(key, token)),
        };
        RangeFollower follower = new(store, KeyRange.Single(key), options, _stoppingSource.Token);
        // Every failure is retried, so this throws only when the cache or its store has closed.
        await follower.RunAsync(update => update.Events is { } events ? ReceiveAsync(events, subscription) : ConnectAsync(update))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        async ValueTask ConnectAsync(RangeUpdate read)
        {
            bool isReconnection = !_connectedBeforeFirstUse.TrySetResult(true);
            follower.ResumeAfter(await ChooseStartRevisionAsync(read, isReconnection, subscription).ConfigureAwait(false));
            lastLoggedError = null;
            _expectedRevision = 0;
            await subscription.ConnectHandlerAsync!(new BackplaneConnectionInfo(isReconnection)).ConfigureAwait(false);
        }

        bool ShouldRetry(Exception failure)
        {
            // An embedded store closes before the services are disposed.
            if (StoreContext.Of(store) is { IsEmbedded: true, MayBeClosed: true })
                return false;
            if (failure.Message != lastLoggedError && !startupGrace.Excuses(failure))
                LogInterrupted(logger, cache.CacheName, lastLoggedError = failure.Message);
            return true;
        }
    }

    // Resumes after the last received notification, or else resets the cache. Each position is tried only once: if the watch makes no progress, the
    // history is compacted, belongs to another cluster, or cannot be watched.
    private async Task<long> ChooseStartRevisionAsync(RangeUpdate initialRead, bool isReconnection, BackplaneSubscriptionOptions subscription)
    {
        KeyValue? storedPair = initialRead.Changes.SingleOrDefault().Pair;
        bool hasMissedMessages = _receivedUpToRevision is null ? isReconnection : !HaveSameRevisionAndValue(storedPair, _lastReceivedPair);
        if (hasMissedMessages && storedPair?.ModRevision > _receivedUpToRevision && _lastResumeRevision != _receivedUpToRevision)
            return (_lastResumeRevision = _receivedUpToRevision).Value;
        // A new cluster's first election often delays the first connection. Do not log the reset in that case, unless a notification is stored.
        if (hasMissedMessages)
            await InvalidateLocalCacheAsync(
                subscription, shouldLog: _receivedUpToRevision is not null || storedPair is not null).ConfigureAwait(false);
        (_lastReceivedPair, _receivedUpToRevision) = (storedPair, initialRead.Revision);
        return initialRead.Revision;
    }

    private async ValueTask ReceiveAsync(IReadOnlyList<WatchEvent> events, BackplaneSubscriptionOptions subscription)
    {
        foreach (WatchEvent change in events)
        {
            // Reset if the previous value is not the last one received, as when a watch resumes on a cluster with another history.
            if (HaveSameRevisionAndValue(change.Previous, _lastReceivedPair) && ParseMessage(change.Current) is { } message)
            {
                await invalidator.InvalidateFactoriesAsync(message).ConfigureAwait(false);
                await tagInitializer.EnsureEntryIfTagKeyAsync(message.CacheKey!).ConfigureAwait(false);
                // Use the local time. FusionCache compares it with its entries' timestamps, which all come from the local clock if there is no
                // second level.
                if (!cache.HasDistributedCache)
                    message.Timestamp = TimeProvider.System.GetUtcNow().UtcTicks;
                await subscription.IncomingMessageHandlerAsync!(message).ConfigureAwait(false);
            }
            else
            {
                await InvalidateLocalCacheAsync(subscription).ConfigureAwait(false);
            }
            (_lastReceivedPair, _receivedUpToRevision) = (change.Current, change.Revision);
        }
    }

    // A newer notification has one interval to arrive.
    private async Task<bool> IsWatchStuckAsync(byte[] key, CancellationToken token)
    {
        await _outbox.ResendFailedAsync().ConfigureAwait(false);
        KeyValue? receivedPair = _lastReceivedPair;
        KeyValue? storedPair = await store.GetAsync(key, cancellationToken: token).ConfigureAwait(false);
        (long receivedRevision, long storedRevision) = (receivedPair?.ModRevision ?? 0, storedPair?.ModRevision ?? 0);
        return receivedRevision < Interlocked.Exchange(ref _expectedRevision, storedRevision)
            || (storedRevision <= receivedRevision && !HaveSameRevisionAndValue(storedPair, receivedPair));
    }

    private async Task InvalidateLocalCacheAsync(BackplaneSubscriptionOptions subscription, bool shouldLog = true)
    {
        await invalidator.InvalidateAllAsync(subscription.IncomingMessageHandlerAsync!, _stoppingSource.Token).ConfigureAwait(false);
        if (shouldLog)
            LogReset(logger, cache.CacheName);
    }
}
