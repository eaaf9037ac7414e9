using System.Runtime.CompilerServices;
using RaftKv.Leases;
using RaftKv.Node.Threads;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>
/// An <see cref="IKeyValueStore"/> of the application, as the library uses it. Every call passes a <see cref="DecoratorInvoker"/>, so it may be made
/// on any thread. The application never sees this class.
/// </summary>
internal sealed class IsolatedDecorator : IKeyValueStoreDecorator, ILeases
{
    private static readonly ConditionalWeakTable<IKeyValueStore, IKeyValueStore> Instances = [];

    private readonly IKeyValueStore _decorator;
    private readonly DecoratorInvoker _invoker;

    private IsolatedDecorator(IKeyValueStore decorator)
    {
        _decorator = decorator;
        InnerStore = StoreContext.UnwrapDecorators(decorator);
        _invoker = new DecoratorInvoker(((decorator as PrefixedStore)?.Inner ?? decorator).GetType(), StoreContext.Of(InnerStore));
    }

    /// <summary>The store behind all decorators. It is read once, because their properties are application code too.</summary>
    public IKeyValueStore InnerStore { get; }

    public ILeases Leases => this;

    /// <summary>Returns a store that runs no application code as it is, and for any other store always the same wrapper.</summary>
    public static IKeyValueStore Around(IKeyValueStore store) => store is IStoreContextSource { Context.IsDecorated: false } or IsolatedDecorator
        ? store
        : Instances.GetValue(store, static decorator => new IsolatedDecorator(decorator));

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.PutAsync(key, value, options, token), cancellationToken);

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.GetAsync(key, options, token), cancellationToken);

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.RangeAsync(range, options, token), cancellationToken);

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.Enumerate(token => _decorator.EnumerateAsync(range, options, token), cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.CountAsync(range, options, token), cancellationToken);

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.DeleteAsync(range, options, token), cancellationToken);

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.TransactAsync(transaction, token), cancellationToken);

    /// <summary>The watch opens at its first read, so the caller must give its start revision.</summary>
    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        _invoker.Enumerate(token => _decorator.WatchAsync(range, options, token), cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync(token => _decorator.CompactAsync(revision, token), cancellationToken);

    ValueTask<LeaseGrant> ILeases.GrantAsync(TimeSpan timeToLive, long id, CancellationToken cancellationToken) =>
        _invoker.CallAsync(token => _decorator.Leases.GrantAsync(timeToLive, id, token), cancellationToken);

    ValueTask<LeaseGrant> ILeases.KeepAliveAsync(long id, CancellationToken cancellationToken) =>
        _invoker.CallAsync(token => _decorator.Leases.KeepAliveAsync(id, token), cancellationToken, ApplicationCodeKind.Renewal);

    ValueTask ILeases.RevokeAsync(long id, CancellationToken cancellationToken) =>
        _invoker.CallAsync(token => _decorator.Leases.RevokeAsync(id, token), cancellationToken);

    ValueTask<LeaseStatus?> ILeases.GetAsync(long id, bool withKeys, CancellationToken cancellationToken) =>
        _invoker.CallAsync(token => _decorator.Leases.GetAsync(id, withKeys, token), cancellationToken);

    ValueTask<IReadOnlyList<long>> ILeases.ListAsync(CancellationToken cancellationToken) =>
        _invoker.CallAsync(token => _decorator.Leases.ListAsync(token), cancellationToken);
}
