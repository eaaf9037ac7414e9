using Microsoft.Extensions.Logging;
using ZiggyCreatures.Caching.Fusion.Locking;

namespace RaftKv.Caching;

/// <summary>Lets one factory run for each key, and keeps a key's lock only while a caller holds or awaits it.</summary>
/// <remarks>
/// FusionCache's default locker keeps each lock for minutes, outside any size limit. A fixed pool of locks would deadlock nested factories.
/// </remarks>
internal sealed class CacheKeyLocker : IFusionCacheMemoryLocker
{
    private readonly Dictionary<string, (SemaphoreSlim Semaphore, int CallerCount)> _locksByKey = [];

    public async ValueTask<object?> AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, TimeSpan timeout, ILogger? logger, CancellationToken token)
    {
        SemaphoreSlim semaphore = AdjustCallerCount(key, 1);
        HeldLock? held = null;
        try
        {
            return held = await semaphore.WaitAsync(timeout, token).ConfigureAwait(false) ? new HeldLock(key) : null;
        }
        finally
        {
            if (held is null)
                AdjustCallerCount(key, -1);
        }
    }

    public object? AcquireLock(
        string cacheName, string cacheInstanceId, string operationId, string key, TimeSpan timeout, ILogger? logger, CancellationToken token) =>
        AcquireLockAsync(cacheName, cacheInstanceId, operationId, key, timeout, logger, token).AsTask().GetAwaiter().GetResult();

    public void ReleaseLock(string cacheName, string cacheInstanceId, string operationId, string key, object? lockObj, ILogger? logger)
    {
        if ((lockObj as HeldLock)?.TakeKey() is { } heldKey)
            AdjustCallerCount(heldKey, -1).Release();
    }

    public void Dispose()
    {
        // A semaphore without a wait handle holds only managed memory.
    }

    private SemaphoreSlim AdjustCallerCount(string key, int delta)
    {
        lock (_locksByKey)
        {
            if (!_locksByKey.Remove(key, out (SemaphoreSlim Semaphore, int CallerCount) entry))
                entry = (new SemaphoreSlim(1, 1), 0);
            if (entry.CallerCount + delta > 0)
                _locksByKey.Add(key, (entry.Semaphore, entry.CallerCount + delta));
            return entry.Semaphore;
        }
    }

    private sealed class HeldLock(string key)
    {
        private string? _key = key;

        /// <summary>Returns the key only once, so that a second release does nothing.</summary>
        public string? TakeKey() => Interlocked.Exchange(ref _key, null);
    }
}
