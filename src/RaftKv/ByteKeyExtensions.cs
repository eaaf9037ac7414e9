using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Overloads that accept keys as bytes: arrays, memory, and UTF-8 literals such as <c>"orders/1"u8</c>.</summary>
/// <remarks>The arguments are copied before the call returns.</remarks>
[SuppressMessage("Naming", "CA1708", Justification = "Blocks of extensions have no names that could differ.")]
public static class ByteKeyExtensions
{
    extension(IKeyValueStore store)
    {
        /// <summary>Stores a value under a key in UTF-8.</summary>
        /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
        public ValueTask<PutResult> PutAsync(
            string key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
            store.PutAsync(KeyRange.EncodeKey(key), value, options, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
        public ValueTask<PutResult> PutAsync(
            ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
            store.PutAsync(key.ToArray(), value.ToArray(), options, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
        public ValueTask<KeyValue?> GetAsync(
            ReadOnlySpan<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
            store.GetAsync(key.ToArray(), options, cancellationToken);

        /// <summary>Deletes one key.</summary>
        /// <inheritdoc cref="IKeyValueStore.DeleteAsync"/>
        [OverloadResolutionPriority(1)]
        public ValueTask<DeleteResult> DeleteAsync(
            ReadOnlyMemory<byte> key, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
            store.DeleteAsync(KeyRange.Single(key), options, cancellationToken);

        /// <summary>Deletes one key.</summary>
        /// <inheritdoc cref="IKeyValueStore.DeleteAsync"/>
        public ValueTask<DeleteResult> DeleteAsync(
            ReadOnlySpan<byte> key, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
            store.DeleteAsync(KeyRange.Single(key.ToArray()), options, cancellationToken);

        // The overloads that take a token but no options have a low priority, for the reason given in KeyValueStoreExtensions.

        /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
        [OverloadResolutionPriority(-1)]
        public ValueTask<PutResult> PutAsync(string key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken) =>
            store.PutAsync(key, value, options: null, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
        [OverloadResolutionPriority(-1)]
        public ValueTask<PutResult> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken) =>
            store.PutAsync(key, value, options: null, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.PutAsync"/>
        [OverloadResolutionPriority(-2)]
        public ValueTask<PutResult> PutAsync(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, CancellationToken cancellationToken) =>
            store.PutAsync(key, value, options: null, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
        [OverloadResolutionPriority(-1)]
        public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken) =>
            store.GetAsync(key, options: null, cancellationToken);

        /// <inheritdoc cref="IKeyValueStore.GetAsync"/>
        [OverloadResolutionPriority(-2)]
        public ValueTask<KeyValue?> GetAsync(ReadOnlySpan<byte> key, CancellationToken cancellationToken) =>
            store.GetAsync(key, options: null, cancellationToken);

        /// <summary>Deletes one key.</summary>
        [OverloadResolutionPriority(-1)]
        public ValueTask<DeleteResult> DeleteAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken) =>
            store.DeleteAsync(key, options: null, cancellationToken);

        /// <summary>Deletes one key.</summary>
        [OverloadResolutionPriority(-2)]
        public ValueTask<DeleteResult> DeleteAsync(ReadOnlySpan<byte> key, CancellationToken cancellationToken) =>
            store.DeleteAsync(key, options: null, cancellationToken);
    }

    extension(Operation)
    {
        /// <summary>Stores a value under a key in UTF-8.</summary>
        public static Operation Put(string key, ReadOnlyMemory<byte> value, PutOptions? options = null) =>
            Operation.Put(KeyRange.EncodeKey(key), value, options);

        /// <summary>Stores a value under a key.</summary>
        public static Operation Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, PutOptions? options = null) =>
            Operation.Put(key.ToArray(), value.ToArray(), options);

        /// <summary>Deletes one key.</summary>
        [OverloadResolutionPriority(1)]
        public static Operation Delete(ReadOnlyMemory<byte> key, DeleteOptions? options = null) =>
            Operation.Delete(KeyRange.Single(key), options);

        /// <summary>Deletes one key.</summary>
        public static Operation Delete(ReadOnlySpan<byte> key, DeleteOptions? options = null) =>
            Operation.Delete(KeyRange.Single(key.ToArray()), options);

        /// <summary>Reads one key, including the writes of earlier operations in the same transaction.</summary>
        [OverloadResolutionPriority(1)]
        public static Operation Get(ReadOnlyMemory<byte> key) => Operation.Range(KeyRange.Single(key));

        /// <summary>Reads one key, including the writes of earlier operations in the same transaction.</summary>
        public static Operation Get(ReadOnlySpan<byte> key) => Operation.Range(KeyRange.Single(key.ToArray()));
    }

    extension(Compare)
    {
        /// <summary>Begins a condition on the number of puts since creation; 0 means absent.</summary>
        [OverloadResolutionPriority(1)]
        public static CompareNumber Version(ReadOnlyMemory<byte> key) => Compare.Version(KeyRange.Single(key));

        /// <summary>Begins a condition on the number of puts since creation; 0 means absent.</summary>
        public static CompareNumber Version(ReadOnlySpan<byte> key) => Compare.Version(KeyRange.Single(key.ToArray()));

        /// <summary>Begins a condition on the revision of creation; 0 means absent.</summary>
        [OverloadResolutionPriority(1)]
        public static CompareNumber CreateRevision(ReadOnlyMemory<byte> key) => Compare.CreateRevision(KeyRange.Single(key));

        /// <summary>Begins a condition on the revision of creation; 0 means absent.</summary>
        public static CompareNumber CreateRevision(ReadOnlySpan<byte> key) => Compare.CreateRevision(KeyRange.Single(key.ToArray()));

        /// <summary>Begins a condition on the revision of the last put; 0 means absent.</summary>
        [OverloadResolutionPriority(1)]
        public static CompareNumber ModRevision(ReadOnlyMemory<byte> key) => Compare.ModRevision(KeyRange.Single(key));

        /// <summary>Begins a condition on the revision of the last put; 0 means absent.</summary>
        public static CompareNumber ModRevision(ReadOnlySpan<byte> key) => Compare.ModRevision(KeyRange.Single(key.ToArray()));

        /// <summary>Begins a condition on the ID of the key's lease; 0 means none.</summary>
        [OverloadResolutionPriority(1)]
        public static CompareNumber Lease(ReadOnlyMemory<byte> key) => Compare.Lease(KeyRange.Single(key));

        /// <summary>Begins a condition on the ID of the key's lease; 0 means none.</summary>
        public static CompareNumber Lease(ReadOnlySpan<byte> key) => Compare.Lease(KeyRange.Single(key.ToArray()));

        /// <summary>Begins a condition on the value.</summary>
        [OverloadResolutionPriority(1)]
        public static CompareValue Value(ReadOnlyMemory<byte> key) => Compare.Value(KeyRange.Single(key));

        /// <summary>Begins a condition on the value.</summary>
        public static CompareValue Value(ReadOnlySpan<byte> key) => Compare.Value(KeyRange.Single(key.ToArray()));
    }

    extension(KeyRange)
    {
        /// <summary>Exactly one key.</summary>
        [SuppressMessage("Naming", "CA1720", Justification = "The word for one key; no number is near.")]
        public static KeyRange Single(ReadOnlySpan<byte> key) => KeyRange.Single(key.ToArray());

        /// <summary>Every key that begins with the given bytes; all keys for an empty prefix.</summary>
        public static KeyRange Prefix(ReadOnlySpan<byte> prefix) => KeyRange.Prefix(prefix.ToArray());

        /// <summary>Every key at or after the given one.</summary>
        public static KeyRange From(ReadOnlySpan<byte> start) => KeyRange.From(start.ToArray());

        /// <summary>All keys from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive).</summary>
        public static KeyRange Between(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => KeyRange.Between(start.ToArray(), end.ToArray());
    }
}
