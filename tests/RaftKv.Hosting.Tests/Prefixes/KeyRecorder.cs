using System.Collections.Concurrent;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Prefixes;

/// <summary>Records the keys of every request. It has the store's own context, so unlike a decorator it leaves the fast paths on.</summary>
internal sealed class KeyRecorder(IKeyValueStore store) : IKeyValueStore, IStoreContextSource
{
    public ConcurrentQueue<KeyRange> Ranges { get; } = new();

    public StoreContext Context { get; set; } = StoreContext.Of(store);

    public ILeases Leases => store.Leases;

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        store.PutAsync(Record(KeyRange.Single(key)).Start, value, options, cancellationToken);

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.GetAsync(Record(KeyRange.Single(key)).Start, options, cancellationToken);

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        store.RangeAsync(Record(range), options, cancellationToken);

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        store.EnumerateAsync(Record(range), options, cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.CountAsync(Record(range), options, cancellationToken);

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        store.DeleteAsync(Record(range), options, cancellationToken);

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        foreach (KeyRange range in RangesOf(transaction))
            Record(range);
        return store.TransactAsync(transaction, cancellationToken);
    }

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        store.WatchAsync(Record(range), options, cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) => store.CompactAsync(revision, cancellationToken);

    private static IEnumerable<KeyRange> RangesOf(Transaction transaction) => transaction.Compares.Select(static compare => compare.Keys).Concat(
        transaction.Success.Concat(transaction.Failure).SelectMany(static operation => operation switch
        {
            PutOperation put => [KeyRange.Single(put.Key)],
            DeleteOperation delete => [delete.Keys],
            RangeOperation read => [read.Keys],
            TransactionOperation nested => RangesOf(nested.Transaction),
        }));

    private KeyRange Record(KeyRange range)
    {
        Ranges.Enqueue(range);
        return range;
    }
}
