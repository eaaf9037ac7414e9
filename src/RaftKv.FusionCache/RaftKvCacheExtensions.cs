using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Options;
using RaftKv;
using RaftKv.Caching;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Hosting.Running;
using ZiggyCreatures.Caching.Fusion;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Invalidates the in-memory caches of all replicas through a store.</summary>
public static class RaftKvCacheExtensions
{
    private const string DefaultPrefix = "backplane/";

    private delegate void AttachBackplaneAction(
        IServiceProvider provider, IFusionCache cache, FusionCacheOptions options, KeyTrackingMemoryCache keyTrackingCache,
        RunningFactoryTracker? runningFactories);

    /// <summary>Adds a <see cref="HybridCache"/> whose sets, removals and removals by tag invalidate the copies on all other replicas.</summary>
    /// <param name="builder">The store.</param>
    /// <param name="configure">Sets FusionCache's options. Entries expire after five minutes by default.</param>
    /// <param name="prefix">The prefix of the key that carries the notifications.</param>
    /// <remarks>
    /// Values stay in each replica's memory, and are not shared. To add a distributed cache as a second level, use
    /// <see cref="WithRaftKvBackplane"/> instead. The application's <see cref="HybridCacheOptions"/> and
    /// <see cref="MemoryCacheOptions.SizeLimit"/> apply. An expiration in <see cref="HybridCacheOptions"/> overrides FusionCache's duration.
    /// Each caller gets its own copy of a mutable value.
    /// </remarks>
    public static RaftKvBuilder AddHybridCache(
        this RaftKvBuilder builder, Action<FusionCacheOptions>? configure = null, string prefix = DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AttachBackplaneAction attachBackplane = AddBackplane(builder.Services, builder.Key, prefix);
        builder.Services.AddSingleton<HybridCache>(provider =>
        {
            FusionCacheOptions options = FusionHybridCacheAdapter.CreateOptions(configure);
            // With a SizeLimit, store the entries in the application's memory cache, so that they count toward the limit.
            bool hasSizeLimit = provider.GetRequiredService<IOptions<MemoryCacheOptions>>().Value.SizeLimit is not null;
            KeyTrackingMemoryCache keyTrackingCache = new(
                hasSizeLimit ? provider.GetRequiredService<IMemoryCache>() : CreateMemoryCache(), isolatesKeys: hasSizeLimit);
            CacheKeyLocker locker = new();
            FusionCache cache = new(options, keyTrackingCache, new KeyHidingCacheLogger(new GuardedLogger<FusionCache>(provider)), locker);
            RunningFactoryTracker runningFactories = new(options, locker);
            attachBackplane(provider, cache, options, keyTrackingCache, runningFactories);
            CacheValueSerializer serializer = new(provider);
            HybridCacheEntryPolicy policy = new(provider, serializer, hasSizeLimit, LoggerOf(provider));
            return new FusionHybridCacheAdapter(cache, new CacheTagEntryInitializer(cache, options), policy, serializer, runningFactories);
        });
        // Adds Microsoft's options, memory cache and serializers. It keeps the HybridCache that is already registered.
        builder.Services.AddHybridCache();
        return builder;
    }

    /// <summary>Uses the application's <see cref="IKeyValueStore"/> as the backplane of a FusionCache.</summary>
    /// <param name="builder">The cache.</param>
    /// <param name="storeKey">The service key of the store. Default null, for the store or client that is registered without a key.</param>
    /// <param name="prefix">The prefix of the key that carries the notifications.</param>
    /// <remarks>
    /// A replica that cannot catch up on missed notifications invalidates its in-memory copies. The first use of the cache waits up to two seconds
    /// for the store.
    /// </remarks>
    public static IFusionCacheBuilder WithRaftKvBackplane(this IFusionCacheBuilder builder, string? storeKey = null, string prefix = DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AttachBackplaneAction attachBackplane = AddBackplane(builder.Services, storeKey, prefix);
        (FusionCacheOptions? options, KeyTrackingMemoryCache? keyTrackingCache) = (null, null);
        // This action runs when the cache is built, so it also sees a memory cache that is chosen after this call.
        builder.SetupOptionsAction += builtOptions =>
        {
            Func<IServiceProvider, IMemoryCache?> cacheFactory = GetMemoryCacheFactory(builder);
            (options, builder.UseRegisteredMemoryCache) = (builtOptions, false);
            builder.MemoryCacheFactory = provider =>
                (cacheFactory(provider) ?? (builder.ThrowIfMissingMemoryCache ? null : CreateMemoryCache())) is { } memoryCache
                    ? keyTrackingCache = new KeyTrackingMemoryCache(memoryCache, isolatesKeys: false)
                    : null!;
        };
        return builder.WithPostSetup(
            (provider, cache) => attachBackplane(
                provider, cache, options!,
                keyTrackingCache
                    ?? throw new InvalidOperationException(
                        $"The backplane of the cache '{cache.CacheName}' cannot be set up, because SetupOptionsAction was replaced after "
                            + "WithRaftKvBackplane. Call WithRaftKvBackplane last."),
                runningFactories: null));
    }

    private static Func<IServiceProvider, IMemoryCache?> GetMemoryCacheFactory(IFusionCacheBuilder builder)
    {
        if (builder.UseRegisteredMemoryCache)
            return provider => provider.GetKeyedService<IMemoryCache>(builder.MemoryCacheServiceKey);
        if (builder.MemoryCacheFactory is { } factory)
            return factory;
        return _ => builder.MemoryCache;
    }

    private static MemoryCache CreateMemoryCache() => new(new MemoryCacheOptions());

    private static GuardedLogger<KeyValueStore> LoggerOf(IServiceProvider provider) => new(provider);

    private static AttachBackplaneAction AddBackplane(IServiceCollection services, string? storeKey, string prefix)
    {
        // Notifications contain cache keys.
        services.AddConfidentialPrefix(prefix, storeKey);
        DefaultHistoryLimitService.Add(services, _ => storeKey);
        return (provider, cache, options, keyTrackingCache, runningFactories) =>
        {
            IKeyValueStore store = provider.GetKeyedService<IKeyValueStore>(storeKey) ?? throw new InvalidOperationException(
                $"No store is registered for the backplane of the cache '{cache.CacheName}'. Call AddRaftKv or AddRaftKvClient. "
                + "If the store is a keyed service, pass its key as storeKey.");
            TimeProvider time = provider.GetService<TimeProvider>() ?? TimeProvider.System;
            LocalCacheInvalidator invalidator = new(cache, options, keyTrackingCache, runningFactories);
            CacheTagEntryInitializer tagInitializer = new(cache, options);
            new StoreBackplane(IsolatedDecorator.Around(store), prefix, cache, invalidator, tagInitializer, time, LoggerOf(provider)).AttachToCache();
        };
    }
}
