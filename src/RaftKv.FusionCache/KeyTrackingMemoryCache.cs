using Microsoft.Extensions.Caching.Memory;

namespace RaftKv.Caching;

/// <summary>Wraps a FusionCache's memory cache to list its keys, which neither FusionCache nor <see cref="IMemoryCache"/> can do.</summary>
/// <param name="innerCache">The memory cache. It may be shared with other code, and is not disposed.</param>
/// <param name="isolatesKeys">Whether to keep the entries apart from those of other code that uses the same keys.</param>
internal sealed class KeyTrackingMemoryCache(IMemoryCache innerCache, bool isolatesKeys) : IMemoryCache
{
    // Counts the entries of each key. Eviction callbacks run late, so the key may have a new entry by then.
    private readonly Dictionary<object, int> _entryCounts = [];

    public string[] ListKeys()
    {
        lock (_entryCounts)
            return [.. _entryCounts.Keys.OfType<string>()];
    }

    public ICacheEntry CreateEntry(object key)
    {
        AdjustCount(key, 1);
        return innerCache.CreateEntry(StoredKey(key)).RegisterPostEvictionCallback((_, _, _, _) => AdjustCount(key, -1));
    }

    public bool TryGetValue(object key, out object? value) => innerCache.TryGetValue(StoredKey(key), out value);

    public void Remove(object key) => innerCache.Remove(StoredKey(key));

    public void Dispose()
    {
        // The memory cache belongs to the application, or holds only managed memory.
    }

    private object StoredKey(object key) => isolatesKeys ? new IsolatedKey(key) : key;

    private void AdjustCount(object key, int delta)
    {
        lock (_entryCounts)
        {
            if ((_entryCounts[key] = _entryCounts.GetValueOrDefault(key) + delta) == 0)
                _entryCounts.Remove(key);
        }
    }

    private sealed record IsolatedKey(object Key)
    {
        // FusionCache's eviction event reports the key as text.
        public override string? ToString() => Key.ToString();
    }
}
