using System.Runtime.CompilerServices;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>The keys of a store that begin with a prefix, as a store of their own.</summary>
/// <remarks>It is no <see cref="IKeyValueStoreDecorator"/>, which would turn off the fast paths and give its callers the whole store.</remarks>
internal sealed class PrefixedStore(IKeyValueStore inner, KeyPrefix prefix) : IKeyValueStore, ILeases, IStoreContextSource
{
    /// <summary>The store that receives the requests. It is not a <see cref="PrefixedStore"/>.</summary>
    public IKeyValueStore Inner => inner;

    public KeyPrefix Prefix => prefix;

    public StoreContext Context { get; } = StoreContext.Of(inner).WithPrefix(prefix);

    public ILeases Leases => this;

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        (PutResult)prefix.RemoveFrom(await inner.PutAsync(prefix.AddTo(key), value, prefix.AddTo(options, key), cancellationToken).InPlace());

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        try
        {
            return await inner.GetAsync(prefix.AddTo(key), options, cancellationToken).InPlace() is { } pair ? prefix.RemoveFrom(pair) : null;
        }
        catch (Exception error) when (prefix.RemoveFrom(error) is { } callerError)
        {
            throw callerError;
        }
    }

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        try
        {
            return (RangeResult)prefix.RemoveFrom(await inner.RangeAsync(prefix.AddTo(range), options, cancellationToken).InPlace());
        }
        catch (Exception error) when (prefix.RemoveFrom(error) is { } callerError)
        {
            throw callerError;
        }
    }

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        RemovePrefixAsync(inner.EnumerateAsync(prefix.AddTo(range), options, cancellationToken), prefix.RemoveFrom, cancellationToken);

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        await inner.CountAsync(prefix.AddTo(range), options, cancellationToken).InPlace();

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        KeyRange fullRange = prefix.AddTo(range);
        range.CheckDeletable();
        return (DeleteResult)prefix.RemoveFrom(await inner.DeleteAsync(fullRange, options, cancellationToken).InPlace());
    }

    // The special senders run first, because adding the prefix removes the marks that they need.
    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        SpecialTransactionSender.Applies(transaction)
            ? SpecialTransactionSender.SendAsync(this, transaction, cancellationToken)
            : SendAsync(transaction, cancellationToken);

    // The inner watch is created now, because a watch without a start revision begins at the time of the call.
    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default) =>
        RemovePrefixAsync(inner.WatchAsync(prefix.AddTo(range), options, cancellationToken), prefix.RemoveFrom, cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) => inner.CompactAsync(revision, cancellationToken);

    ValueTask<LeaseGrant> ILeases.GrantAsync(TimeSpan timeToLive, long id, CancellationToken cancellationToken) =>
        inner.Leases.GrantAsync(timeToLive, id, cancellationToken);

    ValueTask<LeaseGrant> ILeases.KeepAliveAsync(long id, CancellationToken cancellationToken) => inner.Leases.KeepAliveAsync(id, cancellationToken);

    ValueTask ILeases.RevokeAsync(long id, CancellationToken cancellationToken) => inner.Leases.RevokeAsync(id, cancellationToken);

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    async ValueTask<LeaseStatus?> ILeases.GetAsync(long id, bool withKeys, CancellationToken cancellationToken)
    {
        LeaseStatus? lease = await inner.Leases.GetAsync(id, withKeys, cancellationToken).InPlace();
        return lease is not { Keys.Count: > 0 } ? lease : new LeaseStatus
        {
            Id = lease.Id,
            TimeToLive = lease.TimeToLive,
            Remaining = lease.Remaining,
            Keys = [.. lease.Keys.Where(prefix.Contains).Select(prefix.RemoveFrom)],
        };
    }

    ValueTask<IReadOnlyList<long>> ILeases.ListAsync(CancellationToken cancellationToken) => inner.Leases.ListAsync(cancellationToken);

    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<TransactionResult> SendAsync(Transaction transaction, CancellationToken cancellationToken)
    {
        try
        {
            return (TransactionResult)prefix.RemoveFrom(await inner.TransactAsync(prefix.AddTo(transaction), cancellationToken).InPlace());
        }
        catch (InvalidRequestException refusal) when (refusal.Error == RequestError.DuplicateKey)
        {
            // This throws the same error, with the key that the caller knows.
            BranchWriteSet.CheckNoDuplicateWrites(transaction);
            throw;
        }
        catch (Exception error) when (prefix.RemoveFrom(error) is { } callerError)
        {
            throw callerError;
        }
    }

    private async IAsyncEnumerable<T> RemovePrefixAsync<T>(
        IAsyncEnumerable<T> items, Func<T, T> removePrefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        IAsyncEnumerator<T> enumerator = items.GetAsyncEnumerator(cancellationToken);
        await using (enumerator.ConfigureAwait(false))
        {
            while (true)
            {
                try
                {
                    if (!await enumerator.MoveNextAsync().ConfigureAwait(false))
                        yield break;
                }
                catch (Exception error) when (prefix.RemoveFrom(error) is { } callerError)
                {
                    throw callerError;
                }
                yield return removePrefix(enumerator.Current);
            }
        }
    }
}
