using Microsoft.Extensions.Caching.Hybrid;
using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>
/// Implements <see cref="HybridCache"/> on FusionCache. FusionCache's own adapter differs from Microsoft's implementation in many details, which
/// HybridCacheComparisonTests covers.
/// </summary>
internal sealed class FusionHybridCacheAdapter(
    IFusionCache cache, CacheTagEntryInitializer tagInitializer, HybridCacheEntryPolicy policy, CacheValueSerializer serializer,
    RunningFactoryTracker runningFactories)
    : HybridCache, IDisposable
{
    private static readonly FusionCacheEntryOptions RemoveOnAllReplicasOptions =
        new() { AllowBackgroundBackplaneOperations = false, ReThrowBackplaneExceptions = false };

    private static readonly FusionCacheEntryOptions RemoveOnOtherReplicasOptions = RemoveOnAllReplicasOptions.Duplicate()
        .SetSkipMemoryCacheWrite(true);

    private static readonly FusionCacheEntryOptions PeekOptions =
        new() { SkipMemoryCacheWrite = true, SkipBackplaneNotifications = true, MemoryLockTimeout = TimeSpan.Zero };

    private readonly FactoryCallCoalescer _coalescer = new();

    public static FusionCacheOptions CreateOptions(Action<FusionCacheOptions>? configure)
    {
        // By default, FusionCache also notifies the other replicas when a factory has run. Without a second-level cache, the replicas would then
        // evict each other's copies on every read.
        FusionCacheEntryOptions defaults = new() { Duration = TimeSpan.FromMinutes(5), SkipBackplaneNotifications = true };
        FusionCacheOptions options = new()
        {
            CacheName = nameof(HybridCache),
            DefaultEntryOptions = defaults,
            // The outbox repeats failed notifications, so FusionCache's retry queue is not needed.
            EnableAutoRecovery = false,
            EnableBestPracticesAdvisor = false,
        };
        configure?.Invoke(options);
        if (options.DefaultEntryOptions != defaults)
            options.DefaultEntryOptions = options.DefaultEntryOptions.Duplicate().SetSkipBackplaneNotifications(true);
        // FusionCache stores a removal by tag as a cache entry. Give it size 0, so that a full memory cache does not reject it.
        options.TagsDefaultEntryOptions.Size = 0;
        return options;
    }

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null, CancellationToken cancellationToken = default) =>
        GetOrCreateValueAsync(key, state, factory, options, entryContext: null, tags, cancellationToken);

    // The base class would end a miss with SetAsync, which evicts the other replicas' copies.
    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key, TState state, Func<TState, HybridCacheEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        HybridCacheEntryContext entryContext = new(options);
        return GetOrCreateValueAsync(
            key, (state, factory, entryContext), static (call, token) => call.factory(call.state, call.entryContext, token),
            options, entryContext, tags, cancellationToken);
    }

    private ValueTask<T> GetOrCreateValueAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options,
        HybridCacheEntryContext? entryContext, IEnumerable<string>? tags, CancellationToken cancellationToken) =>
        CacheValueSerializer.IsImmutable<T>()
            ? GetOrRunFactoryAsync(key, state, factory, options, entryContext, tags, cancellationToken)
            : GetOrCreateCopyAsync(key, state, factory, options, entryContext, tags, cancellationToken);

    // The caller whose factory has run gets a copy too, because the factory may keep its result.
    private async ValueTask<T> GetOrCreateCopyAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options,
        HybridCacheEntryContext? entryContext, IEnumerable<string>? tags, CancellationToken cancellationToken) =>
        serializer.Thaw(await GetOrRunFactoryAsync(
            key, (state, factory, serializer),
            static async (call, token) => call.serializer.Freeze(await call.factory(call.state, token).ConfigureAwait(false)),
            options, entryContext, tags, cancellationToken).ConfigureAwait(false));

    private async ValueTask<T> GetOrRunFactoryAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options,
        HybridCacheEntryContext? entryContext, IEnumerable<string>? tags, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        FactoryCallCoalescer.PendingGetOrCreateCall call = new(policy.FlagsOf(options));
        bool mayRunFactory = !call.Flags.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData);
        if (!policy.AcceptsKey<T>(key))
            return mayRunFactory ? await factory(state, cancellationToken).ConfigureAwait(false) : default!;
        if (!call.Flags.HasFlag(HybridCacheEntryFlags.DisableLocalCacheRead))
        {
            try
            {
                return mayRunFactory
                    ? await _coalescer.WaitAsync(key, call, cache.GetOrSetAsync<T>(key, CreateValueAsync, default, null, tags, cancellationToken))
                        .ConfigureAwait(false)
                    : (await PeekAsync<T>(key, cancellationToken).ConfigureAwait(false))!;
            }
            catch (InvalidCastException) when (!call.HasRunFactory)
            {
                // The entry has another type, which counts as a miss.
            }
        }
        if (!mayRunFactory)
            return default!;
        ValueTask<T> getOrSetTask = cache.GetOrSetAsync<T>(
            key, CreateValueAsync, static entryOptions => entryOptions.SkipMemoryCacheRead = true, tags, cancellationToken);
        return await _coalescer.WaitAsync(key, call, getOrSetTask).ConfigureAwait(false);

        async Task<T> CreateValueAsync(FusionCacheFactoryExecutionContext<T> context, CancellationToken token)
        {
            call.HasRunFactory = true;
            if (call.SharedFactoryOutcome is Task<T> sharedOutcome)
            {
                // FusionCache would log the same exception for each caller. It needs to see the exception only to fall back to a stale value.
                if (sharedOutcome.IsFaulted && !context.HasStaleValue)
                {
                    (call.SuppressedSharedFailure, context.Options.SkipMemoryCacheWrite) = (sharedOutcome, true);
                    return default!;
                }
                // Do not cache the other call's result. If that call cached it, the entry has been invalidated since, and must not come back.
                context.Options.SkipMemoryCacheWrite = sharedOutcome.IsCompletedSuccessfully;
                return await sharedOutcome.ConfigureAwait(false);
            }
            RunningFactoryTracker.RunningFactory running = runningFactories.Begin(context.Key, context.Tags);
            Task<T> factoryTask = RunFactoryAsync(token);
            await ((Task)factoryTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // After an invalidation, only this caller gets the outcome. The waiting calls may have begun later.
            context.Options.SkipMemoryCacheWrite |= !runningFactories.TryComplete(running, () =>
            {
                // Do not share the outcome of a canceled call, because that would fail the other callers.
                if (!token.IsCancellationRequested)
                    _coalescer.ShareOutcome(key, call.Flags, factoryTask);
            });
            T value = await factoryTask.ConfigureAwait(false);
            policy.TryApplyOptions(context.Options, entryContext is null ? options : HybridCacheEntryPolicy.OptionsOf(entryContext), value);
            return value;
        }

        async Task<T> RunFactoryAsync(CancellationToken token) => await factory(state, token).ConfigureAwait(false);
    }

    // Sets locally first, and then invalidates the other replicas. Two replicas that set a key concurrently then cannot both keep their value.
    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        if (!policy.AcceptsKey<T>(key))
            return;
        bool fitsInCache = true;
        await runningFactories.InvalidateKeyAsync(key).ConfigureAwait(false);
        if (CacheValueSerializer.IsImmutable<T>())
            await SetLocallyAsync(value).ConfigureAwait(false);
        else
            await SetLocallyAsync(serializer.Freeze(value)).ConfigureAwait(false);
        Task invalidationTask = cache.RemoveAsync(
            key, fitsInCache ? RemoveOnOtherReplicasOptions : RemoveOnAllReplicasOptions, CancellationToken.None).AsTask();
        await WaitForInvalidationAsync(invalidationTask, cancellationToken).ConfigureAwait(false);

        ValueTask SetLocallyAsync<TEntry>(TEntry entry) => cache.SetAsync(
            key, entry, entryOptions => fitsInCache = policy.TryApplyOptions(entryOptions, options, entry), tags, CancellationToken.None);
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        WaitForInvalidationAsync(RemoveOneKeyAsync(key), cancellationToken);

    // Starts all removals at once. The base class removes keys sequentially, so later keys would stay cached while one removal waits for the store.
    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        WaitForInvalidationAsync(Task.WhenAll((keys ?? []).Select(RemoveOneKeyAsync)), cancellationToken);

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        WaitForInvalidationAsync(RemoveOneTagAsync(tag), cancellationToken);

    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        WaitForInvalidationAsync(Task.WhenAll((tags ?? []).Select(RemoveOneTagAsync)), cancellationToken);

    public void Dispose() => cache.Dispose();

    // The caller has usually changed its data already, so an aborted request cancels only the wait and never the invalidation.
    private static ValueTask WaitForInvalidationAsync(Task invalidationTask, CancellationToken token) => new(invalidationTask.WaitAsync(token));

    // Avoids GetOrDefault unless stale values are allowed. For an entry with a removed tag, it notifies all replicas and waits for the store.
    private ValueTask<T?> PeekAsync<T>(string key, CancellationToken token) => cache.DefaultEntryOptions.AllowStaleOnReadOnly
        ? cache.GetOrDefaultAsync<T>(key, default, options: null, token)
        : cache.GetOrSetAsync(key, default(T), PeekOptions, tags: null, token);

    private async Task RemoveOneKeyAsync(string key)
    {
        await runningFactories.InvalidateKeyAsync(key).ConfigureAwait(false);
        await cache.RemoveAsync(key, RemoveOnAllReplicasOptions, CancellationToken.None).ConfigureAwait(false);
    }

    private async Task RemoveOneTagAsync(string tag)
    {
        // Uses Clear for the wildcard tag, because FusionCache's RemoveByTag("*") takes effect only on the other replicas.
        if (tag == "*")
        {
            await runningFactories.InvalidateAllAsync().ConfigureAwait(false);
            await cache.ClearAsync(allowFailSafe: true).ConfigureAwait(false);
            return;
        }
        await runningFactories.InvalidateTagAsync(tag).ConfigureAwait(false);
        await tagInitializer.EnsureEntryAsync(tag).ConfigureAwait(false);
        await cache.RemoveByTagAsync(tag).ConfigureAwait(false);
    }
}
