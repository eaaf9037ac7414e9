using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>
/// A call whose factory takes the <c>HybridCacheEntryContext</c> of version 11. Code that is compiled against version 10 cannot override that method.
/// The base class calls the older overload with writes disabled and a state of a nested type, and then stores the value with <c>SetAsync</c>.
/// </summary>
internal sealed class TwoStepCacheFill(IFusionCache cache, string key, IEnumerable<string>? tags)
{
    private static readonly FusionCacheEntryOptions ProbeOptions =
        new() { Duration = TimeSpan.FromDays(1), Size = 0, SkipBackplaneNotifications = true };

    public string Key => key;

    /// <summary>Whether a tag was removed or the cache was reset while the factory ran, so that its value must not be stored.</summary>
    public bool IsOutdated { get; private set; }

    // FusionCache compares a tag's removal with the time of the set, which is after the factory. An entry from before the factory shows the removal.
    public async ValueTask<T> RunFactoryAsync<TState, T>(
        (TState State, Func<TState, CancellationToken, ValueTask<T>> Factory) call, CancellationToken cancellationToken)
    {
        string probeKey = $"raftkv-probe-{Guid.NewGuid():N}";
        await cache.SetAsync(probeKey, true, ProbeOptions, tags, CancellationToken.None).ConfigureAwait(false);
        try
        {
            T value = await call.Factory(call.State, cancellationToken).ConfigureAwait(false);
            IsOutdated = !await cache.GetOrSetAsync(probeKey, false, ProbeOptions, tags: null, CancellationToken.None).ConfigureAwait(false);
            return value;
        }
        finally
        {
            await cache.RemoveAsync(probeKey, ProbeOptions, CancellationToken.None).ConfigureAwait(false);
        }
    }
}
