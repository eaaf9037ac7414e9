using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv;
using RaftKv.Caching;
using RaftKv.Hosting;
using RaftKv.Hosting.Running;
using ZiggyCreatures.Caching.Fusion;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Invalidates the in-memory caches of all replicas through a store.</summary>
public static class RaftKvCacheExtensions
{
    private const string DefaultPrefix = "backplane/";

    /// <summary>Adds a <see cref="HybridCache"/> whose sets, removals and removals by tag invalidate the copies on all other replicas.</summary>
    /// <param name="builder">The store.</param>
    /// <param name="configure">Sets FusionCache's options. Entries expire after five minutes by default.</param>
    /// <param name="prefix">The prefix of the key that carries the notifications.</param>
    /// <remarks>
    /// Values stay in each replica's memory, and are neither serialized nor shared. To add a distributed cache as a second level, use
    /// <see cref="WithRaftKvBackplane"/> instead.
    /// </remarks>
    public static RaftKvBuilder AddHybridCache(
        this RaftKvBuilder builder, Action<FusionCacheOptions>? configure = null, string prefix = DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(builder);
        Action<IServiceProvider, IFusionCache> attach = AddBackplane(builder.Services, builder.Key, prefix);
        builder.Services.AddSingleton<HybridCache>(provider =>
        {
            FusionCacheOptions options = LocalHybridCache.CreateOptions();
            configure?.Invoke(options);
            FusionCache cache = new(options, logger: provider.GetService<ILogger<FusionCache>>());
            attach(provider, cache);
            return new LocalHybridCache(cache);
        });
        return builder;
    }

    /// <summary>Uses the application's <see cref="IKeyValueStore"/> as the backplane of a FusionCache.</summary>
    /// <param name="builder">The cache. Tagging must not be disabled.</param>
    /// <param name="storeKey">The service key of the store. Default null, for the store or client that is registered without a key.</param>
    /// <param name="prefix">The prefix of the key that carries the notifications.</param>
    /// <remarks>
    /// A replica that may have missed a notification clears its cache. The first use of the cache waits up to two seconds for the store.
    /// </remarks>
    public static IFusionCacheBuilder WithRaftKvBackplane(this IFusionCacheBuilder builder, string? storeKey = null, string prefix = DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.WithPostSetup(AddBackplane(builder.Services, storeKey, prefix));
    }

    private static Action<IServiceProvider, IFusionCache> AddBackplane(IServiceCollection services, string? storeKey, string prefix)
    {
        // Notifications contain cache keys.
        services.AddSingleton(new ConfidentialPrefix(prefix, storeKey));
        HistoryBound.Add(services, _ => storeKey);
        return (provider, cache) =>
        {
            IKeyValueStore store = provider.GetKeyedService<IKeyValueStore>(storeKey) ?? throw new InvalidOperationException(
                $"No store is registered for the backplane of the cache '{cache.CacheName}'. Call AddRaftKv or AddRaftKvClient. "
                + "If the store has a key, pass it as storeKey.");
            ILogger logger = provider.GetService<ILogger<KeyValueStore>>() ?? NullLogger<KeyValueStore>.Instance;
            new StoreBackplane(store, prefix, cache, provider.GetService<TimeProvider>() ?? TimeProvider.System, logger).Attach();
        };
    }
}
