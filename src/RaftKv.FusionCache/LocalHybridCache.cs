using Microsoft.Extensions.Caching.Hybrid;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.MicrosoftHybridCache;

namespace RaftKv.Caching;

/// <summary>
/// Wraps FusionCache's adapter to notify other replicas only of sets and removals. By default, FusionCache also notifies them when a factory has run.
/// Without a second-level cache, the replicas would then evict each other's copies on every read.
/// </summary>
internal sealed class LocalHybridCache(IFusionCache cache) : HybridCache, IDisposable
{
    private static readonly FusionCacheEntryOptions Everywhere =
        new() { AllowBackgroundBackplaneOperations = false, ReThrowBackplaneExceptions = false };

    private static readonly FusionCacheEntryOptions Elsewhere = Everywhere.Duplicate().SetSkipMemoryCacheWrite(true);

    private readonly FusionHybridCache _adapter = new(cache);

    public static FusionCacheOptions CreateOptions() => new()
    {
        CacheName = nameof(HybridCache),
        DefaultEntryOptions = { Duration = TimeSpan.FromMinutes(5), SkipBackplaneNotifications = true },
        // StoreBackplane recovers from failed notifications by clearing the caches, so FusionCache's retry queue is not needed.
        EnableAutoRecovery = false,
        EnableBestPracticesAdvisor = false,
    };

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null, CancellationToken cancellationToken = default) =>
        _adapter.GetOrCreateAsync(key, state, factory, options, tags, cancellationToken);

    // Sets locally first, and then invalidates the other replicas. Two replicas that set a key concurrently then cannot both keep their value.
    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        await _adapter.SetAsync(key, value, options, tags, CancellationToken.None).ConfigureAwait(false);
        await WaitAsync(cache.RemoveAsync(key, Elsewhere, CancellationToken.None), cancellationToken).ConfigureAwait(false);
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        WaitAsync(cache.RemoveAsync(key, Everywhere, CancellationToken.None), cancellationToken);

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        WaitAsync(_adapter.RemoveByTagAsync(tag, CancellationToken.None), cancellationToken);

    public void Dispose() => cache.Dispose();

    // The caller has usually changed its data already, so an aborted request cancels only the wait and never the invalidation.
    private static ValueTask WaitAsync(ValueTask invalidation, CancellationToken token) => new(invalidation.AsTask().WaitAsync(token));
}
