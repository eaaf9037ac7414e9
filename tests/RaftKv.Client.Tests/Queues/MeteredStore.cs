using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Counts the keys that range reads return, and the writes. Single keys are left out, because holders check theirs on a timer.</summary>
internal sealed class MeteredStore(IKeyValueStore store) : IKeyValueStore
{
    private long _keysRead;
    private long _writes;

    public (long KeysRead, long Writes) Totals => (Interlocked.Read(ref _keysRead), Interlocked.Read(ref _writes));

    public ILeases Leases => store.Leases;

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        Interlocked.Increment(ref _writes);
        return store.PutAsync(key, value, options, cancellationToken);
    }

    public async ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeResult found = await store.RangeAsync(range, options, cancellationToken);
        Interlocked.Add(ref _keysRead, range.IsSingle ? 0 : found.Items.Count);
        return found;
    }

    public async ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        TransactionResult result = await store.TransactAsync(transaction, cancellationToken);
        Interlocked.Add(ref _writes, transaction.IsReadOnly ? 0 : 1);
        Interlocked.Add(ref _keysRead, result.Results.OfType<RangeResult>().Sum(static found => found.Items.Count));
        return result;
    }

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.GetAsync(key, options, cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        store.CountAsync(range, options, cancellationToken);

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        store.WatchAsync(range, options, cancellationToken);

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("This call is not counted.");

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException("This call is not counted.");

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) => store.CompactAsync(revision, cancellationToken);
}
