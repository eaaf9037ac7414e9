using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using RaftKv.Watch;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Caching;

/// <summary>
/// A backplane on one key: each notification is a put, and every replica watches the key. FusionCache assumes that no notification is lost, so
/// this class clears the cache whenever one may have been.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds nothing.")]
internal sealed partial class StoreBackplane(IKeyValueStore store, string prefix, IFusionCache cache, TimeProvider time, ILogger logger)
    : IFusionCacheBackplane
{
    private static readonly TimeSpan ConnectTimeMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _stopping = new();

    // True if the watch had a starting point before the application could use the cache.
    private readonly TaskCompletionSource<bool> _connectedInTime = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<BackplaneSubscriptionOptions> _subscription = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile KeyValue? _received;
    private bool _hasLostNotification;

    /// <summary>Installs this backplane in the cache. Waits briefly for the store, so that a normal start does not have to clear the cache.</summary>
    public void Attach()
    {
        try
        {
            cache.RemoveByTag([]);
        }
        catch (InvalidOperationException disabled)
        {
            throw new InvalidOperationException(
                $"The cache '{cache.CacheName}' sets DisableTagging, but RaftKv's backplane needs tagging to clear the cache after an outage.",
                disabled);
        }
        cache.SetupBackplane(this);
        _ = Task.Run(RunAsync);
        _connectedInTime.Task.Wait(ConnectTimeMax);
        _connectedInTime.TrySetResult(false);
    }

    public void Subscribe(BackplaneSubscriptionOptions options) => _subscription.TrySetResult(options);

    public ValueTask SubscribeAsync(BackplaneSubscriptionOptions options)
    {
        Subscribe(options);
        return default;
    }

    public void Unsubscribe() => _stopping.Cancel();

    public ValueTask UnsubscribeAsync() => new(_stopping.CancelAsync());

    public void Publish(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        PublishAsync(message, options, token).AsTask().GetAwaiter().GetResult();

    public ValueTask PublishAsync(BackplaneMessage message, FusionCacheEntryOptions options, CancellationToken token = default) =>
        new(PutAsync(BackplaneMessage.ToByteArray(message)).WaitAsync(token));

    private static bool AreSame(KeyValue? one, KeyValue? other) =>
        one?.ModRevision == other?.ModRevision && (one is null || one.Value.Span.SequenceEqual(other!.Value.Span));

    private static BackplaneMessage? Read(KeyValue? pair)
    {
        try
        {
            return pair is { Value.IsEmpty: false } && BackplaneMessage.FromByteArray(pair.Value.ToArray()) is var message && message.IsValid()
                ? message
                : null;
        }
        catch (Exception unreadable) when (unreadable is FormatException or ArgumentException or IndexOutOfRangeException)
        {
            return null;
        }
    }

    [LoggerMessage(302, LogLevel.Warning, "The cache {Cache} receives no invalidations, and may serve stale entries until it reconnects: {Reason}")]
    private static partial void LogInterrupted(ILogger logger, string cache, string reason);

    [LoggerMessage(303, LogLevel.Information, "The cache {Cache} was cleared, because it may have missed an invalidation")]
    private static partial void LogCleared(ILogger logger, string cache);

    private async ValueTask<byte[]> KeyAsync() => Encoding.UTF8.GetBytes(prefix + (await _subscription.Task.ConfigureAwait(false)).ChannelName);

    private async Task PutAsync(byte[] notification)
    {
        try
        {
            await store.PutAsync(await KeyAsync().ConfigureAwait(false), notification).ConfigureAwait(false);
        }
        catch
        {
            Volatile.Write(ref _hasLostNotification, true);
            throw;
        }
    }

    private async Task RunAsync()
    {
        BackplaneSubscriptionOptions subscription = await _subscription.Task.ConfigureAwait(false);
        byte[] key = await KeyAsync().ConfigureAwait(false);
        string? logged = null;
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                RangeResult start = await store.RangeAsync(KeyRange.Single(key), cancellationToken: _stopping.Token).ConfigureAwait(false);
                (_received, logged) = (start.Items.SingleOrDefault(), null);
                bool isReconnection = !_connectedInTime.TrySetResult(true);
                if (isReconnection)
                    await ClearAsync().ConfigureAwait(false);
                await subscription.ConnectHandlerAsync!(new BackplaneConnectionInfo(isReconnection)).ConfigureAwait(false);
                await FollowAsync(key, start.Revision, subscription).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                // An embedded store closes before the services are disposed.
                if (_stopping.IsCancellationRequested || (store is KeyValueStore && failure is ObjectDisposedException))
                    return;
                if (failure.Message != logged)
                    LogInterrupted(logger, cache.CacheName, logged = failure.Message);
            }
            await Task.Delay(Pause, time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Returns or throws when the watch can no longer be trusted.
    private async Task FollowAsync(byte[] key, long revision, BackplaneSubscriptionOptions subscription)
    {
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        Task[] tasks = [CheckAsync(key, either.Token), ReceiveAsync(key, revision, subscription, either.Token)];
        Task first = await Task.WhenAny(tasks).ConfigureAwait(false);
        await either.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(tasks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first.ConfigureAwait(false);
    }

    private async Task ReceiveAsync(byte[] key, long revision, BackplaneSubscriptionOptions subscription, CancellationToken token)
    {
        WatchOptions options = new() { FromRevision = revision + 1, IncludePrevious = true };
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.Single(key), options, token).ConfigureAwait(false))
        {
            foreach (WatchEvent change in batch.Events)
            {
                // The previous value differs if a client has resumed its watch on a cluster with another history.
                if (AreSame(change.Previous, _received) && Read(change.Current) is { } message)
                {
                    // Use the local time. FusionCache compares it with its entries' timestamps, which all come from the local clock if there is no
                    // second level.
                    if (!cache.HasDistributedCache)
                        message.Timestamp = TimeProvider.System.GetUtcNow().UtcTicks;
                    await subscription.IncomingMessageHandlerAsync!(message).ConfigureAwait(false);
                }
                else
                {
                    await ClearAsync().ConfigureAwait(false);
                }
                _received = change.Current;
            }
        }
    }

    // Polls the key to detect a stuck watch. A watch reports no error if its member is partitioned, or if the cluster lost its data and restarted at
    // a lower revision.
    private async Task CheckAsync(byte[] key, CancellationToken token)
    {
        using PeriodicTimer timer = new(CheckInterval, time);
        for (long due = 0; await timer.WaitForNextTickAsync(token).ConfigureAwait(false);)
        {
            // An empty value makes all replicas clear their caches.
            if (Interlocked.Exchange(ref _hasLostNotification, false))
                await PutAsync([]).ConfigureAwait(false);
            KeyValue? received = _received;
            KeyValue? stored = await store.GetAsync(key, cancellationToken: token).ConfigureAwait(false);
            (long receivedAt, long storedAt) = (received?.ModRevision ?? 0, stored?.ModRevision ?? 0);
            if (receivedAt < due || (storedAt <= receivedAt && !AreSame(stored, received)))
                return;
            due = storedAt;
        }
    }

    private async Task ClearAsync()
    {
        FusionCacheEntryOptions local = new() { Size = 0, SkipDistributedCacheWrite = true, SkipBackplaneNotifications = true };
        await cache.ClearAsync(allowFailSafe: false, local, _stopping.Token).ConfigureAwait(false);
        LogCleared(logger, cache.CacheName);
    }
}
