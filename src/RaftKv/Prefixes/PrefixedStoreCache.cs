using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>Gives all callers of one store and prefix the same instance, so that they share leases, watches and batches. Thread-safe.</summary>
/// <remarks>An instance lasts only while it is in use, because an application may have any number of tenants.</remarks>
internal sealed class PrefixedStoreCache
{
    private const int SweepCountMin = 64;

    private static readonly ConditionalWeakTable<IKeyValueStore, PrefixedStoreCache> CachesByStore = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<string, WeakReference<PrefixedStore>> _storesByPrefix = [];
    private int _nextSweepCount = SweepCountMin;

    public static PrefixedStore GetOrCreate(IKeyValueStore store, string prefix) => store is PrefixedStore outer
        ? GetOrCreate(outer.Inner, outer.Prefix.Text + prefix)
        : CachesByStore.GetValue(store, static _ => new PrefixedStoreCache()).GetOrAdd(store, prefix);

    private PrefixedStore GetOrAdd(IKeyValueStore store, string prefix)
    {
        lock (_lock)
        {
            if (_storesByPrefix.TryGetValue(prefix, out WeakReference<PrefixedStore>? known) && known.TryGetTarget(out PrefixedStore? existing))
                return existing;
            if (_storesByPrefix.Count >= _nextSweepCount)
                RemoveCollected();
            PrefixedStore created = new(store, new KeyPrefix(prefix));
            _storesByPrefix[prefix] = new WeakReference<PrefixedStore>(created);
            return created;
        }
    }

    private void RemoveCollected()
    {
        foreach ((string prefix, WeakReference<PrefixedStore> reference) in _storesByPrefix)
        {
            if (!reference.TryGetTarget(out _))
                _storesByPrefix.Remove(prefix);
        }
        _nextSweepCount = Math.Max(SweepCountMin, 2 * _storesByPrefix.Count);
    }
}
