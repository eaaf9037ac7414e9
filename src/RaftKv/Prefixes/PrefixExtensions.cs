namespace RaftKv;

/// <summary>Divides an <see cref="IKeyValueStore"/> into namespaces, for example one for each tenant.</summary>
public static class PrefixExtensions
{
    /// <summary>
    /// Returns a store that adds a prefix to every key and name, and removes it from results and events. It reaches only the keys with that prefix.
    /// Locks, queues, feeds and all other features work on it.
    /// </summary>
    /// <param name="store">A member, a client, a decorator, or another result of this method.</param>
    /// <param name="prefix">The prefix, in UTF-8. End it with a separator, because <c>tenants/7</c> would also contain <c>tenants/70</c>.</param>
    /// <remarks>
    /// Revisions, compaction and lease IDs belong to the whole store. Revoking a lease therefore also deletes its keys outside the prefix. The prefix
    /// counts toward <see cref="StoreOptionsBase.KeyBytesMax"/>. The call sends no request, and its result needs no disposal.
    /// </remarks>
    /// <exception cref="ArgumentException"><paramref name="prefix"/> is empty, or is not valid as a key.</exception>
    public static IKeyValueStore WithPrefix(this IKeyValueStore store, string prefix)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return PrefixedStoreCache.GetOrCreate(store, prefix);
    }
}
