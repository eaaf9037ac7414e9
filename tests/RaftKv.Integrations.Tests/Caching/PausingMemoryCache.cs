using Microsoft.Extensions.Caching.Memory;

namespace RaftKv.Integrations.Tests.Caching;

/// <summary>A memory cache that blocks the first write of a key with the given ending until <see cref="Resume"/> is called.</summary>
internal sealed class PausingMemoryCache(string keyEnding) : IMemoryCache
{
    private readonly MemoryCache _memory = new(new MemoryCacheOptions());
    private readonly ManualResetEventSlim _resumed = new();
    private int _writes;

    public bool HasPaused => Volatile.Read(ref _writes) > 0;

    public void Resume() => _resumed.Set();

    public ICacheEntry CreateEntry(object key)
    {
        if ($"{key}".EndsWith(keyEnding, StringComparison.Ordinal) && Interlocked.Increment(ref _writes) == 1)
            _resumed.Wait(TimeSpan.FromMinutes(1));
        return _memory.CreateEntry(key);
    }

    public bool TryGetValue(object key, out object? value) => _memory.TryGetValue(key, out value);

    public void Remove(object key) => _memory.Remove(key);

    public void Dispose()
    {
        _memory.Dispose();
        _resumed.Dispose();
    }
}
