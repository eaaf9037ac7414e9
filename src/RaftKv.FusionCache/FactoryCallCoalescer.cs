using Microsoft.Extensions.Caching.Hybrid;

namespace RaftKv.Caching;

/// <summary>
/// Passes the outcome of a factory to the calls that are waiting for the same key. FusionCache lets those calls proceed one by one. If the factory
/// has failed or its value was not cached, each of them would otherwise run its own factory.
/// </summary>
internal sealed class FactoryCallCoalescer
{
    private readonly Dictionary<string, HashSet<PendingGetOrCreateCall>> _callsByKey = [];

    /// <summary>Awaits a call to the cache, and lets it receive outcomes meanwhile.</summary>
    public async ValueTask<T> WaitAsync<T>(string key, PendingGetOrCreateCall call, ValueTask<T> cacheCallTask)
    {
        if (cacheCallTask.IsCompleted)
            return await cacheCallTask.ConfigureAwait(false);
        HashSet<PendingGetOrCreateCall>? calls;
        lock (_callsByKey)
        {
            if (!_callsByKey.TryGetValue(key, out calls))
                _callsByKey[key] = calls = [];
            calls.Add(call);
        }
        try
        {
            T value = await cacheCallTask.ConfigureAwait(false);
            if (call.SuppressedSharedFailure is { } failure)
                await failure.ConfigureAwait(false);
            return value;
        }
        finally
        {
            lock (_callsByKey)
            {
                calls.Remove(call);
                if (calls.Count == 0)
                    _callsByKey.Remove(key);
            }
        }
    }

    public void ShareOutcome(string key, HybridCacheEntryFlags flags, Task outcome)
    {
        lock (_callsByKey)
        {
            foreach (PendingGetOrCreateCall call in _callsByKey.GetValueOrDefault(key) ?? [])
            {
                if (call.Flags == flags)
                    call.SharedFactoryOutcome = outcome;
            }
        }
    }

    /// <summary>One call to <c>GetOrCreateAsync</c>. Only calls with the same flags share an outcome.</summary>
    public sealed class PendingGetOrCreateCall(HybridCacheEntryFlags flags)
    {
        public HybridCacheEntryFlags Flags => flags;

        /// <summary>The completed factory of another call, or null.</summary>
        public Task? SharedFactoryOutcome { get; set; }

        /// <summary>A failed <see cref="SharedFactoryOutcome"/> that was hidden from FusionCache, or null. The call throws its exception.</summary>
        public Task? SuppressedSharedFailure { get; set; }

        public bool HasRunFactory { get; set; }
    }
}
