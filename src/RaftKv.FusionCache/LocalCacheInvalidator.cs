using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;

namespace RaftKv.Caching;

/// <summary>Invalidates the in-memory copies of a replica that may have missed notifications, without affecting any other replica.</summary>
/// <remarks>
/// FusionCache's own <c>Clear</c> cannot do this. It only records a time, and each later read of an older entry then removes that entry from the
/// distributed cache and from all replicas. So this class simulates the notifications that may have been missed.
/// </remarks>
internal sealed class LocalCacheInvalidator(
    IFusionCache cache, FusionCacheOptions options, KeyTrackingMemoryCache memoryCache, RunningFactoryTracker? runningFactories)
{
    private const string SenderId = "RaftKv";

    private static readonly FusionCacheEntryOptions DistributedOnlyOptions = new() { SkipMemoryCacheRead = true, SkipMemoryCacheWrite = true };

    /// <summary>Call this before FusionCache gets a notification. A replica also receives its own, which it has already applied.</summary>
    public Task InvalidateFactoriesAsync(BackplaneMessage message) => runningFactories is null || message.SourceId == cache.InstanceId
        ? Task.CompletedTask
        : runningFactories.InvalidatePrefixedKeyAsync(message.CacheKey!);

    public async Task InvalidateAllAsync(Func<BackplaneMessage, ValueTask> deliverMessage, CancellationToken token)
    {
        if (runningFactories is not null)
            await runningFactories.InvalidateAllAsync().ConfigureAwait(false);
        // Expire each entry, which keeps it as a fail-safe value. With a distributed cache, which has that value, remove the entry instead. A removal
        // works with the earliest timestamp, so it does not cancel the writes that FusionCache's auto-recovery has yet to retry.
        foreach (string key in memoryCache.ListKeys())
        {
            await deliverMessage(cache.HasDistributedCache
                ? BackplaneMessage.CreateForEntryRemove(SenderId, key, timestamp: 1)
                : BackplaneMessage.CreateForEntryExpire(SenderId, key, DateTime.MaxValue.Ticks)).ConfigureAwait(false);
        }
        if (!cache.HasDistributedCache)
            return;
        // FusionCache remembers when the cache was last cleared, and updates that time only from notifications.
        foreach (string tag in (string[])[options.InternalStrings.ClearRemoveTag, options.InternalStrings.ClearExpireTag])
        {
            string key = options.InternalStrings.TagCacheKeyPrefix + tag;
            if (await cache.GetOrDefaultAsync(key, 0L, DistributedOnlyOptions, token).ConfigureAwait(false) is > 0 and var clearedAt)
                await deliverMessage(BackplaneMessage.CreateForEntrySet(SenderId, options.CacheKeyPrefix + key, clearedAt)).ConfigureAwait(false);
        }
    }
}
