using System.ComponentModel;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>
/// Reads and writes JSON values with the source-generated contexts of System.Text.Json. It uses no reflection, and supports trimming.
/// </summary>
public static class JsonExtensions
{
    /// <summary>Stores a value as JSON.</summary>
    /// <param name="store">The store.</param>
    /// <param name="key">The key, in UTF-8.</param>
    /// <param name="value">The value.</param>
    /// <param name="type">The JSON type information, from your <see cref="System.Text.Json.Serialization.JsonSerializerContext"/>.</param>
    /// <param name="options">Options for the put.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    public static ValueTask<PutResult> PutAsync<T>(
        this IKeyValueStore store, string key, T value, JsonTypeInfo<T> type, PutOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.PutAsync(KeyRange.ToUtf8(key), JsonSerializer.SerializeToUtf8Bytes(value, type), options, cancellationToken);
    }

    /// <summary>Deserializes the value from JSON.</summary>
    /// <param name="pair">The pair.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <exception cref="JsonException">The value cannot be deserialized. The message includes the key.</exception>
    public static T? ValueAs<T>(this KeyValue pair, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(pair);
        return JsonValueDeserializer.Deserialize(pair, type);
    }

    // These two overloads resolve an ambiguity: a third argument "new() { Lease = id }" matches both the JSON overload and those for strings and
    // bytes. OverloadResolutionPriority works only within one class, so those overloads are repeated here. The copies are generic, so the compiler
    // prefers the originals and never reports a tie.

    /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
    [OverloadResolutionPriority(1), EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<PutResult> PutAsync<TStore>(
        this TStore store, string key, string value, PutOptions? options, CancellationToken cancellationToken = default)
        where TStore : IKeyValueStore => KeyValueStoreExtensions.PutAsync(store, key, value, options, cancellationToken);

    /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
    [OverloadResolutionPriority(1), EditorBrowsable(EditorBrowsableState.Never)]
    public static ValueTask<PutResult> PutAsync<TStore>(
        this TStore store, string key, ReadOnlyMemory<byte> value, PutOptions? options, CancellationToken cancellationToken = default)
        where TStore : IKeyValueStore => ByteKeyExtensions.PutAsync(store, key, value, options, cancellationToken);

    extension(Operation)
    {
        /// <summary>Stores a value as JSON under a key in UTF-8.</summary>
        /// <param name="key">The key.</param>
        /// <param name="value">The value.</param>
        /// <param name="type">The JSON type information of the value.</param>
        /// <param name="options">Options for the put.</param>
        public static Operation Put<T>(string key, T value, JsonTypeInfo<T> type, PutOptions? options = null) =>
            Operation.Put(KeyRange.ToUtf8(key), JsonSerializer.SerializeToUtf8Bytes(value, type), options);
    }
}
