using ZiggyCreatures.Caching.Fusion;

namespace RaftKv.Caching;

/// <summary>Keeps a concurrent read from undoing a removal by tag.</summary>
/// <remarks>
/// FusionCache stores the time of a tag's last removal as a cache entry. A read creates a missing entry with the time 0, under the entry's lock. A
/// removal does not take that lock, so the read can overwrite it. Once the entry exists, reads no longer write it.
/// </remarks>
internal sealed class CacheTagEntryInitializer(IFusionCache cache, FusionCacheOptions options)
{
    private readonly string _tagPrefix = options.InternalStrings.TagCacheKeyPrefix;

    /// <summary>Creates the entry of a tag, or waits for the read that is creating it. Call this before the tag is removed.</summary>
    public async ValueTask EnsureEntryAsync(string tag)
    {
        // The time 0 would hide an earlier removal that only the distributed cache has.
        if (cache.HasDistributedCache)
            return;
        FusionCacheEntryOptions localOptions = options.TagsDefaultEntryOptions.Duplicate().SetSkipBackplaneNotifications(true);
        await cache.GetOrSetAsync(_tagPrefix + tag, 0L, localOptions).ConfigureAwait(false);
    }

    /// <summary>Like <see cref="EnsureEntryAsync"/>, for the key of a notification. Does nothing if it is not a tag's key.</summary>
    public ValueTask EnsureEntryIfTagKeyAsync(string key)
    {
        string prefix = options.CacheKeyPrefix + _tagPrefix;
        return key.StartsWith(prefix, StringComparison.Ordinal) ? EnsureEntryAsync(key[prefix.Length..]) : default;
    }
}
