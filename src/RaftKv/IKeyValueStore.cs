using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// A linearizable key-value store. <see cref="KeyValueStore"/> implements it as a cluster member inside this process, and the client package
/// implements it over the network. All methods are thread-safe.
/// </summary>
/// <remarks>
/// An invalid request throws <see cref="InvalidRequestException"/>. A request that fails throws <see cref="RaftKvException"/>, whose
/// <see cref="RaftKvException.Outcome"/> reports whether a write was applied. A revision that is not available causes
/// <see cref="CompactedException"/> or <see cref="FutureRevisionException"/>. Canceling a write only cancels the wait, so the write may still be
/// applied. <see cref="KeyValueStoreExtensions"/> has overloads for strings.
/// </remarks>
public interface IKeyValueStore
{
    /// <summary>Stores a value under a key.</summary>
    ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Reads one key. Returns null if the key does not exist.</summary>
    ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Reads a range in one response, up to the limit in the options. For large ranges, use <see cref="EnumerateAsync"/>.</summary>
    ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Reads a range page by page. All pages are read at the same revision as the first.</summary>
    /// <exception cref="CompactedException">That revision was compacted while pages were being read.</exception>
    IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Counts the keys of a range.</summary>
    ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Deletes all keys in a range, at one revision.</summary>
    /// <remarks>
    /// Later writes wait for the delete, which takes less than 1 µs per key. To avoid a long pause, delete a very large range in parts.
    /// </remarks>
    ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Atomically evaluates a transaction's conditions and runs one of its two branches.</summary>
    ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default);

    /// <summary>Yields every change to a range, in order and exactly once, until the caller stops enumerating.</summary>
    /// <exception cref="CompactedException">The next revision to deliver has been compacted.</exception>
    IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Manages leases, which give keys a time to live.</summary>
    ILeases Leases { get; }

    /// <summary>Discards the history before a revision, on all members. The revision itself stays readable.</summary>
    /// <remarks>The call also succeeds if that history is already gone, for example because of a history limit.</remarks>
    ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default);
}
