using System.ComponentModel;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>
/// Reads and writes JSON values with the source-generated contexts of System.Text.Json. It supports trimming and native AOT.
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
    /// <exception cref="ArgumentException">The value would not be read back whole. The message names the member and the fix.</exception>
    public static ValueTask<PutResult> PutAsync<T>(
        this IKeyValueStore store, string key, T value, JsonTypeInfo<T> type, PutOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.PutAsync(KeyRange.EncodeKey(key), JsonValueSerializer.Serialize(value, type), options, cancellationToken);
    }

    /// <summary>Stores a value as JSON.</summary>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<PutResult> PutAsync<T>(
        this IKeyValueStore store, string key, T value, JsonTypeInfo<T> type, CancellationToken cancellationToken) =>
        PutAsync(store, key, value, type, options: null, cancellationToken);

    /// <summary>Reads one key, and deserializes its value from JSON.</summary>
    /// <param name="store">The store.</param>
    /// <param name="key">The key, in UTF-8.</param>
    /// <param name="type">The JSON type information of the value.</param>
    /// <param name="options">Options for the read.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The value, or the type's default if the key does not exist. To tell that from a stored 0, read a type such as <c>int?</c>.</returns>
    /// <exception cref="JsonException">The value cannot be deserialized. The message includes the key.</exception>
    public static async ValueTask<T?> GetAsync<T>(
        this IKeyValueStore store, string key, JsonTypeInfo<T> type, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(type);
        return await store.GetAsync(key, options, cancellationToken).ConfigureAwait(false) is { } pair ? pair.ValueAs(type) : default;
    }

    /// <summary>Reads one key, and deserializes its value from JSON. Returns the type's default if the key does not exist.</summary>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<T?> GetAsync<T>(this IKeyValueStore store, string key, JsonTypeInfo<T> type, CancellationToken cancellationToken) =>
        GetAsync(store, key, type, options: null, cancellationToken);

    /// <summary>Reads a range in one response, and deserializes its values from JSON.</summary>
    /// <param name="store">The store.</param>
    /// <param name="range">The keys. For the next page, use <see cref="KeyRange.After(string)"/> or <see cref="KeyRange.Before(string)"/>.</param>
    /// <param name="type">The JSON type information of the values.</param>
    /// <param name="options">The limit, the order and other options. <see cref="RangeOptions.KeysOnly"/> is not allowed.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="JsonException">A value cannot be deserialized. The message includes its key.</exception>
    public static async ValueTask<RangeResult<T>> RangeAsync<T>(
        this IKeyValueStore store, KeyRange range, JsonTypeInfo<T> type, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(type);
        if (options is { KeysOnly: true })
            throw new ArgumentException("KeysOnly returns no values to deserialize. Call RangeAsync without the JSON type.", nameof(options));
        RangeResult result = await store.RangeAsync(range, options, cancellationToken).ConfigureAwait(false);
        KeyValue<T>[] items =
        [
            .. result.Items.Select(pair => new KeyValue<T>(pair.Key.Span)
            {
                Key = pair.KeyText, Value = pair.ValueAs(type)!, CreateRevision = pair.CreateRevision, ModRevision = pair.ModRevision,
            }),
        ];
        return new RangeResult<T> { Items = items, Count = result.Count, More = result.More, Revision = result.Revision };
    }

    /// <summary>Reads a whole range in one response, and deserializes its values from JSON.</summary>
    [OverloadResolutionPriority(-1)]
    public static ValueTask<RangeResult<T>> RangeAsync<T>(
        this IKeyValueStore store, KeyRange range, JsonTypeInfo<T> type, CancellationToken cancellationToken) =>
        RangeAsync(store, range, type, options: null, cancellationToken);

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
        /// <exception cref="ArgumentException">The value would not be read back whole. The message names the member and the fix.</exception>
        public static Operation Put<T>(string key, T value, JsonTypeInfo<T> type, PutOptions? options = null) =>
            Operation.Put(KeyRange.EncodeKey(key), JsonValueSerializer.Serialize(value, type), options);
    }
}
