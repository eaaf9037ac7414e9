using System.Runtime.CompilerServices;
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
    /// <remarks>In an application with a host, use <c>AddView</c>, which also waits for a cluster that is still starting.</remarks>
    /// <exception cref="RaftKvException">The keys could not be read.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public static async Task<PrefixView<T>> OpenViewAsync<T>(
        this IKeyValueStore store, string prefix, JsonTypeInfo<T> type, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(type);
        return await PrefixView<T>.OpenAsync(store, prefix, type, cancellationToken).InPlace();
    }
}
