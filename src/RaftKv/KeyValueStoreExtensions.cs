namespace RaftKv;

/// <summary>Overloads that accept keys and values as strings, which are stored in UTF-8.</summary>
public static class KeyValueStoreExtensions
{
    /// <summary>Stores a value under a key, both in UTF-8.</summary>
    /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
    public static ValueTask<PutResult> PutAsync(
        this IKeyValueStore store, string key, string value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.PutAsync(KeyRange.ToUtf8(key), KeyRange.ToUtf8(value), options, cancellationToken);
    }

    /// <summary>Reads one key, in UTF-8. Returns null if the key does not exist.</summary>
    /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
    public static ValueTask<KeyValue?> GetAsync(
        this IKeyValueStore store, string key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.GetAsync(KeyRange.ToUtf8(key), options, cancellationToken);
    }

    /// <summary>Deletes one key, in UTF-8.</summary>
    /// <inheritdoc cref="IKeyValueStore.DeleteAsync"/>
    public static ValueTask<DeleteResult> DeleteAsync(
        this IKeyValueStore store, string key, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.DeleteAsync(KeyRange.Single(key), options, cancellationToken);
    }
}
