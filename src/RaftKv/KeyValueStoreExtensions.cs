using System.Runtime.CompilerServices;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Overloads that accept keys and values as strings, which are stored in UTF-8, and overloads that take a token but no options.</summary>
public static class KeyValueStoreExtensions
{
    /// <summary>Stores a value under a key, both in UTF-8.</summary>
    /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
    public static ValueTask<PutResult> PutAsync(
        this IKeyValueStore store, string key, string value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.PutAsync(KeyRange.EncodeKey(key), KeyRange.ToUtf8(value), options, cancellationToken);
    }

    /// <summary>Reads one key, in UTF-8. Returns null if the key does not exist.</summary>
    /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
    public static ValueTask<KeyValue?> GetAsync(
        this IKeyValueStore store, string key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.GetAsync(KeyRange.EncodeKey(key), options, cancellationToken);
    }

    /// <summary>Deletes one key, in UTF-8.</summary>
    /// <inheritdoc cref="IKeyValueStore.DeleteAsync"/>
    public static ValueTask<DeleteResult> DeleteAsync(
        this IKeyValueStore store, string key, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.DeleteAsync(KeyRange.Single(key), options, cancellationToken);
    }

    // An argument such as "default" or "new() { Lease = id }" converts to a token too. The low priority keeps it bound to the options. A priority
    // works only within one class, so each overload for a token is in the class of its overload for options.

    /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<PutResult> PutAsync(this IKeyValueStore store, string key, string value, CancellationToken cancellationToken) =>
        PutAsync(store, key, value, options: null, cancellationToken);

    /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<KeyValue?> GetAsync(this IKeyValueStore store, string key, CancellationToken cancellationToken) =>
        GetAsync(store, key, options: null, cancellationToken);

    /// <inheritdoc cref="DeleteAsync(IKeyValueStore, string, DeleteOptions, CancellationToken)"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<DeleteResult> DeleteAsync(this IKeyValueStore store, string key, CancellationToken cancellationToken) =>
        DeleteAsync(store, key, options: null, cancellationToken);

    /// <inheritdoc cref="IKeyValueStore.DeleteAsync"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<DeleteResult> DeleteAsync(this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.DeleteAsync(range, options: null, cancellationToken);
    }

    /// <inheritdoc cref="IKeyValueStore.RangeAsync"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<RangeResult> RangeAsync(this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.RangeAsync(range, options: null, cancellationToken);
    }

    /// <inheritdoc cref="IKeyValueStore.EnumerateAsync"/>
    [OverloadResolutionPriority(-1)]
    public static IAsyncEnumerable<KeyValue> EnumerateAsync(this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.EnumerateAsync(range, options: null, cancellationToken);
    }

    /// <inheritdoc cref="IKeyValueStore.CountAsync"/>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<long> CountAsync(this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.CountAsync(range, options: null, cancellationToken);
    }

    /// <inheritdoc cref="IKeyValueStore.WatchAsync"/>
    [OverloadResolutionPriority(-1)]
    public static IAsyncEnumerable<WatchBatch> WatchAsync(this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.WatchAsync(range, options: null, cancellationToken);
    }
}
