using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Load.Databases;

/// <summary>A decorator that adds nothing, to measure what the library spends on calling an application's code.</summary>
internal sealed class PassThroughStore(IKeyValueStore store) : IKeyValueStore
{
    public ILeases Leases { get; init; } = store.Leases;

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        store.PutAsync(key, value, options, cancellationToken);

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.GetAsync(key, options, cancellationToken);

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        store.RangeAsync(range, options, cancellationToken);

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        store.EnumerateAsync(range, options, cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.CountAsync(range, options, cancellationToken);

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        store.DeleteAsync(range, options, cancellationToken);

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        store.WatchAsync(range, options, cancellationToken);

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        store.TransactAsync(transaction, cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) => store.CompactAsync(revision, cancellationToken);
}
