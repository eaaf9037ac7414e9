using System.Text.Json.Serialization.Metadata;
using RaftKv.Coordination;

namespace RaftKv;

/// <summary>Opens typed in-memory views of an <see cref="IKeyValueStore"/>.</summary>
public static class ViewExtensions
{
    /// <summary>Loads the JSON values under a prefix into memory, and keeps them up to date until the view is disposed.</summary>
    /// <param name="store">The store.</param>
    /// <param name="prefix">The key prefix.</param>
    /// <param name="type">The JSON type information of the values. A JSON null is treated as a missing value.</param>
    /// <param name="cancellationToken">Cancels the initial load.</param>
    /// <exception cref="RaftKvException">The keys could not be read.</exception>
    public static async Task<PrefixView<T>> OpenViewAsync<T>(
        this IKeyValueStore store, string prefix, JsonTypeInfo<T> type, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(type);
        WatchedRangeCache<PrefixSnapshot<T>> rangeCache = new(
            store,
            KeyRange.Prefix(prefix),
            (previous, changes, revision) =>
                PrefixSnapshot<T>.ApplyChanges(previous, changes.Select(change => (change.Key[prefix.Length..], change.Pair)), revision, type),
            StoreEnvironment.TimeProviderOf(store),
            nameof(PrefixView<>));
        await rangeCache.StartAsync(cancellationToken).InPlace();
        return new PrefixView<T>(rangeCache);
    }
}
