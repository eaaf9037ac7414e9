using System.Collections.Concurrent;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Support;

/// <summary>A store behind which another one does the work: shows what is asked of it, and lets a test hold calls up or have them fail.</summary>
internal class Interposed(IKeyValueStore store) : IKeyValueStore, ILeases
{
    private long _keysReturned;

    /// <summary>How many keys the responses to range reads and transactions have contained.</summary>
    public long KeysReturned => Interlocked.Read(ref _keysReturned);

    /// <summary>The names of all calls that have begun, without "Async".</summary>
    public ConcurrentQueue<string> Calls { get; } = new();

    /// <summary>Runs before a call of the name is made.</summary>
    public Func<string, Task> Before { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Runs after a call of the name was made, before its caller hears of it.</summary>
    public Func<string, Task> After { get; set; } = static _ => Task.CompletedTask;

    /// <summary>Whether keys without values come without leases too, unless they are sorted by value.</summary>
    public bool OmitsLeases { get; init; }

    public bool RefusesWatches { get; init; }

    public ILeases Leases => this;

    /// <summary>Fails every call as if no leader could be found.</summary>
    public static Task NoLeader(string call) =>
        Task.FromException(new RaftKvException($"{call}: no leader.", WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader });

    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        QueryAsync("Put", () => store.PutAsync(key, value, options, cancellationToken));

    public ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        QueryAsync("Get", () => store.GetAsync(key, options, cancellationToken));

    public async ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeResult found =
            await QueryAsync(options?.Serializable == true ? "RangeHere" : "Range", () => store.RangeAsync(range, options, cancellationToken));
        return OmitsLeases && options is { KeysOnly: true, SortBy: not SortBy.Value }
            ? new RangeResult { Revision = found.Revision, Count = found.Count, More = found.More, Items = [.. found.Items.Select(WithoutLease)] }
            : found;
    }

    public IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        store.EnumerateAsync(range, options, cancellationToken);

    public ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        QueryAsync("Count", () => store.CountAsync(range, options, cancellationToken));

    public ValueTask<DeleteResult> DeleteAsync(KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        QueryAsync("Delete", () => store.DeleteAsync(range, options, cancellationToken));

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        QueryAsync("Transact", () => store.TransactAsync(transaction, cancellationToken));

    public IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        Calls.Enqueue("Watch");
        return RefusesWatches ? throw new RaftKvException("Not here.", WriteOutcome.NotApplied) : store.WatchAsync(range, options, cancellationToken);
    }

    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        await store.CompactAsync(revision, cancellationToken);

    public ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default) =>
        QueryAsync("Grant", () => store.Leases.GrantAsync(timeToLive, id, cancellationToken));

    public ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default) =>
        QueryAsync("KeepAlive", () => store.Leases.KeepAliveAsync(id, cancellationToken));

    public async ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) =>
        await QueryAsync("Revoke", async () =>
        {
            await store.Leases.RevokeAsync(id, cancellationToken);
            return true;
        });

    public ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default) =>
        store.Leases.GetAsync(id, withKeys, cancellationToken);

    public ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default) => store.Leases.ListAsync(cancellationToken);

    private static KeyValue WithoutLease(KeyValue pair) =>
        new() { Key = pair.Key, Value = default, CreateRevision = pair.CreateRevision, ModRevision = pair.ModRevision, Version = pair.Version };

    private static int CountKeys(object? response) => response switch
    {
        RangeResult range => range.Items.Count,
        TransactionResult transaction => transaction.Results.Sum(CountKeys),
        _ => 0,
    };

    private async ValueTask<T> QueryAsync<T>(string call, Func<ValueTask<T>> query)
    {
        Calls.Enqueue(call);
        await Before(call);
        T response = await query();
        Interlocked.Add(ref _keysReturned, CountKeys(response));
        await After(call);
        return response;
    }
}
