using System.Numerics;
using System.Text;
using Microsoft.Extensions.Caching.Distributed;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Caching;

/// <summary>
/// An <see cref="IDistributedCache"/> on the store. An entry expires by the clock of the replica that reads it, and a lease deletes it a little
/// later. An entry with a sliding expiration has its own lease, which each use renews. Leases do not count down while the cluster is stopped, so the
/// entry also records its last use.
/// </summary>
internal sealed class StoreCache(IKeyValueStore store, string prefix, TimeProvider time) : IDistributedCache
{
    private readonly SharedLeases _leases = new(store.Leases, time) { StepsPerTimeToLive = 16 };
    private readonly byte[] _prefix = Encoding.UTF8.GetBytes(prefix);

    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default)
    {
        string place = Place(key);
        if (await store.GetAsync(place, cancellationToken: token).InPlace() is not { } pair
            || CacheEntry.Read(pair.Value) is not { } entry || entry.HasExpired(time.GetUtcNow()))
        {
            return null;
        }
        if (entry.Sliding > TimeSpan.Zero && await KeepAsync(pair.Lease, token).InPlace() is null)
            return null;
        if (entry.NeedsStamp(time.GetUtcNow()))
            await RecordUseAsync(place, pair, entry, token).InPlace();
        return entry.Value.ToArray();
    }

    public void Refresh(string key) => RefreshAsync(key).GetAwaiter().GetResult();

    public Task RefreshAsync(string key, CancellationToken token = default) => GetAsync(key, token);

    public void Remove(string key) => RemoveAsync(key).GetAwaiter().GetResult();

    public Task RemoveAsync(string key, CancellationToken token = default) => store.DeleteAsync(Place(key), cancellationToken: token).AsTask();

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => SetAsync(key, value, options).GetAwaiter().GetResult();

    public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        string place = Place(key);
        CacheEntry entry = CacheEntry.Make(value, options, time.GetUtcNow());
        byte[] stored = entry.Write();
        for (bool isNew = false; ; isNew = true)
        {
            long lease = await LeaseForAsync(place, entry, isNew, token).InPlace();
            try
            {
                await store.PutAsync(place, stored, new PutOptions { Lease = lease, CachePrefix = _prefix }, token).InPlace();
                return;
            }
            catch (RaftKvException gone) when (gone.Error == RaftKvError.LeaseNotFound && !isNew)
            {
                // The lease expired or was revoked after it was chosen. Retry with a new lease.
            }
        }
    }

    // The condition keeps a concurrent Set or Remove from being undone.
    private async Task RecordUseAsync(string place, KeyValue pair, CacheEntry entry, CancellationToken token)
    {
        Transaction stamp = Transaction.When(Compare.ModRevision(place).Equal(pair.ModRevision))
            .Then(Operation.Put(place, entry.UsedAt(time.GetUtcNow()).Write(), new PutOptions { KeepsLease = true }));
        try
        {
            await store.TransactAsync(stamp, token).InPlace();
        }
        catch (Exception e) when (e is InvalidRequestException or RaftKvException { Error: RaftKvError.NoSpace or RaftKvError.AccessDenied })
        {
            // Reads still work in a full store and for a read-only user. The entry then expires as if this read had not happened.
        }
    }

    private string Place(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return prefix + key;
    }

    private async ValueTask<long> LeaseForAsync(string place, CacheEntry entry, bool isNew, CancellationToken token)
    {
        if (entry.Sliding == TimeSpan.Zero)
        {
            // Reads enforce the exact expiration, so round the lease up to a power of two. Entries with different lifetimes can then share a lease.
            TimeSpan life = DateTimeOffset.FromUnixTimeMilliseconds(entry.EndsAt) - time.GetUtcNow();
            TimeSpan coarse = TimeSpan.FromSeconds((long)BitOperations.RoundUpToPowerOf2((ulong)Math.Max(1, Math.Ceiling(life.TotalSeconds))));
            return entry.EndsAt == 0 || coarse > ILeases.TimeToLiveMax
                ? 0
                : await _leases.TakeAsync(ExpiringPut.Of(Encoding.UTF8.GetBytes(place), coarse), isNew, token).InPlace();
        }
        // Reuse the entry's lease if possible, because session state is rewritten frequently.
        if (!isNew && await store.GetAsync(place, cancellationToken: token).InPlace() is { } before
            && CacheEntry.Read(before.Value) is { } old && old.SlidingSeconds == entry.SlidingSeconds
            && await KeepAsync(before.Lease, token).InPlace() >= entry.Sliding)
        {
            return before.Lease;
        }
        return (await store.Leases.GrantAsync(entry.Sliding, cancellationToken: token).InPlace()).Id;
    }

    // Renews the lease and returns its time to live. Returns null if it has expired, which also deleted the entry.
    private async ValueTask<TimeSpan?> KeepAsync(long lease, CancellationToken token)
    {
        try
        {
            return (await store.Leases.KeepAliveAsync(lease, token).InPlace()).TimeToLive;
        }
        catch (RaftKvException gone) when (gone.Error == RaftKvError.LeaseNotFound)
        {
            return null;
        }
    }
}
