using Microsoft.Extensions.Caching.Memory;

namespace RaftKv.Caching;

/// <summary>Wraps a FusionCache's memory cache to list its keys, which neither FusionCache nor <see cref="IMemoryCache"/> can do.</summary>
/// <param name="innerCache">The memory cache. It may be shared with other code, and is not disposed.</param>
/// <param name="isolatesKeys">Whether to keep the entries apart from those of other code that uses the same keys.</param>
internal sealed class KeyTrackingMemoryCache(IMemoryCache innerCache, bool isolatesKeys) : IMemoryCache
{
    // Counts the entries of each key. Eviction callbacks run late, so the key may have a new entry by then.
    private readonly Dictionary<object, int> _entryCountByKey = [];

    public string[] ListKeys()
    {
        lock (_entryCountByKey)
            return [.. _entryCountByKey.Keys.OfType<string>()];
    }

    public ICacheEntry CreateEntry(object key)
    {
        AdjustEntryCount(key, 1);
        return innerCache.CreateEntry(ToInnerCacheKey(key)).RegisterPostEvictionCallback((_, _, _, _) => AdjustEntryCount(key, -1));
    }

    public bool TryGetValue(object key, out object? value) => innerCache.TryGetValue(ToInnerCacheKey(key), out value);

    public void Remove(object key) => innerCache.Remove(ToInnerCacheKey(key));

    public void Dispose()
    {
        // The memory cache belongs to the application, or holds only managed memory.
    }

    private object ToInnerCacheKey(object key) => isolatesKeys ? new IsolatedKey(key) : key;

    private void AdjustEntryCount(object key, int delta)
    {
        lock (_entryCountByKey)
        {
            if ((_entryCountByKey[key] = _entryCountByKey.GetValueOrDefault(key) + delta) == 0)
                _entryCountByKey.Remove(key);
        }
    }

    private sealed record IsolatedKey(object Key)
    {
        // FusionCache's eviction event reports the key as text.
        public override string? ToString() => Key.ToString();
    }
}
