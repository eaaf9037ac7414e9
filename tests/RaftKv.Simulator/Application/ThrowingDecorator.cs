using System.Runtime.CompilerServices;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Simulator.Application;

/// <summary>
/// A decorator that fails the calls that a schedule names: synchronously, before the inner call, after it, or while it continues, as a timeout
/// policy does.
/// </summary>
internal sealed class ThrowingDecorator(KeyValueStore inner, ThrowSchedule schedule, SplittableRandom random) : IKeyValueStoreDecorator, ILeases
{
    public IKeyValueStore InnerStore => inner;

    public ILeases Leases => this;

    /// <summary>Receives the lease of each keep-alive, and whether this decorator has failed the call at once.</summary>
    public Action<long, bool>? OnRenewal { get; init; }

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.PutAsync(key, value, options, cancellationToken));

    public ValueTask<KeyValue?> GetAsync(ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.GetAsync(key, options, cancellationToken));

    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.RangeAsync(range, options, cancellationToken));

    public IAsyncEnumerable<KeyValue> EnumerateAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        InterruptAsync(inner.EnumerateAsync(range, options, cancellationToken), CancellationToken.None);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.CountAsync(range, options, cancellationToken));

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.DeleteAsync(range, options, cancellationToken));

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.TransactAsync(transaction, cancellationToken));

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        schedule.ThrowIfDue();
        return InterruptAsync(inner.WatchAsync(range, options, cancellationToken), CancellationToken.None);
    }

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.CompactAsync(revision, cancellationToken));

    public ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.Leases.GrantAsync(timeToLive, id, cancellationToken));

    public ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        int thrownBefore = schedule.ThrownCount;
        try
        {
            return CallAsync(() => inner.Leases.KeepAliveAsync(id, cancellationToken));
        }
        finally
        {
            OnRenewal?.Invoke(id, schedule.ThrownCount > thrownBefore);
        }
    }

    public ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.Leases.RevokeAsync(id, cancellationToken));

    public ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.Leases.GetAsync(id, withKeys, cancellationToken));

    public ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default) =>
        CallAsync(() => inner.Leases.ListAsync(cancellationToken));

    private async ValueTask CallAsync(Func<ValueTask> call) => await CallAsync(async ValueTask<bool> () =>
    {
        await call();
        return true;
    });

    private ValueTask<T> CallAsync<T>(Func<ValueTask<T>> call)
    {
        if (!schedule.IsNextCallDue())
            return call();
        switch (random.Next(4))
        {
            case 0:
                throw schedule.CreateException();
            case 1:
                return ValueTask.FromException<T>(schedule.CreateException());
            case 2:
                _ = call().AsTask();
                return ValueTask.FromException<T>(schedule.CreateException());
            default:
                return ThrowAfterAsync(call());
        }
    }

    private async ValueTask<T> ThrowAfterAsync<T>(ValueTask<T> innerCall)
    {
        await innerCall;
        throw schedule.CreateException();
    }

    private async IAsyncEnumerable<T> InterruptAsync<T>(IAsyncEnumerable<T> items, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (T item in items.WithCancellation(cancellationToken))
        {
            schedule.ThrowIfDue();
            yield return item;
        }
    }
}
