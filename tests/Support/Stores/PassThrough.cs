using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Support;

/// <summary>A decorator that returns the store's own tasks. Unlike <see cref="Interposed"/>, it never moves a call to the thread pool.</summary>
internal sealed class PassThrough(IKeyValueStore store) : IKeyValueStoreDecorator, ILeases
{
    /// <summary>Runs before each call, with its name and token. It may block or throw.</summary>
    public Action<string, CancellationToken> Before { get; set; } = static (_, _) => { };

    public IKeyValueStore InnerStore => store;

    public ILeases Leases => this;

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Put", cancellationToken).PutAsync(key, value, options, cancellationToken);

    public ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Get", cancellationToken).GetAsync(key, options, cancellationToken);

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Range", cancellationToken).RangeAsync(range, options, cancellationToken);

    public IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Enumerate", cancellationToken).EnumerateAsync(range, options, cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Count", cancellationToken).CountAsync(range, options, cancellationToken);

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Delete", cancellationToken).DeleteAsync(range, options, cancellationToken);

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        Enter("Transact", cancellationToken).TransactAsync(transaction, cancellationToken);

    public IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        Enter("Watch", cancellationToken).WatchAsync(range, options, cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        Enter("Compact", cancellationToken).CompactAsync(revision, cancellationToken);

    public ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default) =>
        Enter("Grant", cancellationToken).Leases.GrantAsync(timeToLive, id, cancellationToken);

    public ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default) =>
        Enter("KeepAlive", cancellationToken).Leases.KeepAliveAsync(id, cancellationToken);

    public ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        Enter("Revoke", cancellationToken).Leases.RevokeAsync(id, cancellationToken);

    public ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default) =>
        Enter("Get", cancellationToken).Leases.GetAsync(id, withKeys, cancellationToken);

    public ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default) =>
        Enter("List", cancellationToken).Leases.ListAsync(cancellationToken);

    private IKeyValueStore Enter(string call, CancellationToken token)
    {
        Before(call, token);
        return store;
    }
}
