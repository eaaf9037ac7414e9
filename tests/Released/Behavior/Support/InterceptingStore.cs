using System.Runtime.CompilerServices;
using RaftKv.Leases;
using RaftKv.Watch;

namespace RaftKv.Released.Behavior;

/// <summary>A decorator with which a scenario routes, delays, fails or observes the library's own requests.</summary>
internal sealed class InterceptingStore(IKeyValueStore inner) : IKeyValueStoreDecorator, ILeases
{
    public IKeyValueStore InnerStore => inner;

    public ILeases Leases => this;

    /// <summary>Selects the store for a request.</summary>
    public Func<IKeyValueStore> Route { get; init; } = () => inner;

    /// <summary>Runs before each request other than a watch or an enumeration.</summary>
    public Func<Task> BeforeRequest { get; init; } = () => Task.CompletedTask;

    public Action<RaftKvException>? OnRefusal { get; init; }

    /// <summary>Watches report nothing until this task has completed.</summary>
    public Task WatchGate { get; init; } = Task.CompletedTask;

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.GetAsync(key, options, cancellationToken));

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.PutAsync(key, value, options, cancellationToken));

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.DeleteAsync(range, options, cancellationToken));

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.RangeAsync(range, options, cancellationToken));

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.CountAsync(range, options, cancellationToken));

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.TransactAsync(transaction, cancellationToken));

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        SendAsync(store => store.CompactAsync(revision, cancellationToken));

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        Route().EnumerateAsync(range, options, cancellationToken);

    public async IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (WatchBatch batch in Route().WatchAsync(range, options, cancellationToken))
        {
            await WatchGate.WaitAsync(cancellationToken);
            yield return batch;
        }
    }

    ValueTask<LeaseGrant> ILeases.GrantAsync(TimeSpan timeToLive, long id, CancellationToken cancellationToken) =>
        SendAsync(store => store.Leases.GrantAsync(timeToLive, id, cancellationToken));

    ValueTask<LeaseGrant> ILeases.KeepAliveAsync(long id, CancellationToken cancellationToken) =>
        SendAsync(store => store.Leases.KeepAliveAsync(id, cancellationToken));

    ValueTask ILeases.RevokeAsync(long id, CancellationToken cancellationToken) =>
        SendAsync(store => store.Leases.RevokeAsync(id, cancellationToken));

    ValueTask<LeaseStatus?> ILeases.GetAsync(long id, bool withKeys, CancellationToken cancellationToken) =>
        SendAsync(store => store.Leases.GetAsync(id, withKeys, cancellationToken));

    ValueTask<IReadOnlyList<long>> ILeases.ListAsync(CancellationToken cancellationToken) =>
        SendAsync(store => store.Leases.ListAsync(cancellationToken));

    private async ValueTask SendAsync(Func<IKeyValueStore, ValueTask> request) => await SendAsync(async store =>
    {
        await request(store);
        return true;
    });

    private async ValueTask<T> SendAsync<T>(Func<IKeyValueStore, ValueTask<T>> request)
    {
        await BeforeRequest();
        try
        {
            return await request(Route());
        }
        catch (RaftKvException refusal)
        {
            OnRefusal?.Invoke(refusal);
            throw;
        }
    }
}
