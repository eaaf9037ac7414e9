using Microsoft.Extensions.Caching.Hybrid;

namespace RaftKv.Caching;

/// <summary>
/// Passes the outcome of a factory to the calls that are waiting for the same key. FusionCache lets those calls proceed one by one. If the factory
/// has failed or its value was not cached, each of them would otherwise run its own factory.
/// </summary>
internal sealed class WaitingCalls
{
    private readonly Dictionary<string, HashSet<Call>> _byKey = [];

    /// <summary>Awaits a call to the cache, and lets it receive outcomes meanwhile.</summary>
    public async ValueTask<T> WaitAsync<T>(string key, Call call, ValueTask<T> result)
    {
        if (result.IsCompleted)
            return await result.ConfigureAwait(false);
        HashSet<Call>? calls;
        lock (_byKey)
        {
            if (!_byKey.TryGetValue(key, out calls))
                _byKey[key] = calls = [];
            calls.Add(call);
        }
        try
        {
            T value = await result.ConfigureAwait(false);
            if (call.Failure is { } failure)
                await failure.ConfigureAwait(false);
            return value;
        }
        finally
        {
            lock (_byKey)
            {
                calls.Remove(call);
                if (calls.Count == 0)
                    _byKey.Remove(key);
            }
        }
    }

    public void Share(string key, HybridCacheEntryFlags flags, Task outcome)
    {
        lock (_byKey)
        {
            foreach (Call call in _byKey.GetValueOrDefault(key) ?? [])
            {
                if (call.Flags == flags)
                    call.Outcome = outcome;
            }
        }
    }

    /// <summary>One call to <c>GetOrCreateAsync</c>. Only calls with the same flags share an outcome.</summary>
    public sealed class Call(HybridCacheEntryFlags flags)
    {
        public HybridCacheEntryFlags Flags => flags;

        /// <summary>The completed factory of another call, or null.</summary>
        public Task? Outcome { get; set; }

        /// <summary>A failed <see cref="Outcome"/> that was hidden from FusionCache, or null. The call throws its exception.</summary>
        public Task? Failure { get; set; }

        public bool HasRunFactory { get; set; }
    }
}
