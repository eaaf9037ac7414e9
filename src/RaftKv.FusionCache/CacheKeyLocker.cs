using System.Collections.Concurrent;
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
    private readonly ConcurrentDictionary<string, HeldLock> _heldLocks = new();

    /// <summary>Completes when the current holder of a key's lock, if there is one, has released it.</summary>
    public Task WhenReleased(string key) => _heldLocks.TryGetValue(key, out HeldLock? held) ? held.Released.Task : Task.CompletedTask;

    public async ValueTask<object?> AcquireLockAsync(
        string cacheName, string cacheInstanceId, string operationId, string key, TimeSpan timeout, ILogger? logger, CancellationToken token)
    {
        SemaphoreSlim semaphore = AdjustCallerCount(key, 1);
        HeldLock? held = null;
        try
        {
            return held = await semaphore.WaitAsync(timeout, token).ConfigureAwait(false) ? _heldLocks[key] = new HeldLock(key) : null;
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
        // A second release does nothing.
        if (lockObj is not HeldLock held || !held.Released.TrySetResult())
            return;
        _heldLocks.TryRemove(held.Key, out _);
        AdjustCallerCount(held.Key, -1).Release();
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
        public string Key => key;

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
