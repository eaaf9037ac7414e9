using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Caching;

/// <summary>
/// An <see cref="IDistributedCache"/> on the store. An entry expires by the clock of the replica that reads it, and a lease deletes it a little
/// later. An entry with a sliding expiration has its own lease, which its uses renew. Leases do not count down while the cluster is stopped, so the
/// entry also records its last use. Once a renewal would outlast the absolute expiration, the entry stops sliding and moves to a shared lease.
/// </summary>
internal sealed class StoreDistributedCache(IKeyValueStore store, string prefix, TimeProvider time) : IDistributedCache
{
    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    private readonly SharedLeasePool _leasePool = new(store.Leases, time) { TtlRoundingStepDivisor = 16 };
    private readonly SlidingLeases _slidingLeases = new(store, time);
    private readonly byte[] _prefixBytes = Encoding.UTF8.GetBytes(prefix);
    private bool _hasWarnedOfBlocking;

    /// <summary>Receives a warning at the first synchronous call. Null if the store responds without the thread pool.</summary>
    public ILogger? BlockingCallLogger { get; init; }

    public byte[]? Get(string key) => WarnOfBlocking(GetAsync(key)).ToLibrary().GetAwaiter().GetResult();

    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) => UseAsync(key, copiesValue: true, token);

    public void Refresh(string key) => WarnOfBlocking(RefreshAsync(key)).ToLibrary().GetAwaiter().GetResult();

    public Task RefreshAsync(string key, CancellationToken token = default) => UseAsync(key, copiesValue: false, token);

    public void Remove(string key) => WarnOfBlocking(RemoveAsync(key)).ToLibrary().GetAwaiter().GetResult();

    public Task RemoveAsync(string key, CancellationToken token = default) =>
        store.DeleteAsync(ToStoreKey(key), cancellationToken: token).AsTaskInPlace().ToApplication();

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        WarnOfBlocking(SetAsync(key, value, options)).ToLibrary().GetAwaiter().GetResult();

    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        string storeKey = ToStoreKey(key);
        CacheEntry entry = CacheEntry.Create(value, options, time.GetUtcNow());
        bool stopsSliding = entry.SlidesPastExpiration(time.GetUtcNow());
        byte[] encodedEntry = (stopsSliding ? entry.WithoutSliding() : entry).Encode();
        for (bool needsNewLease = false; ; needsNewLease = true)
        {
            long leaseId = stopsSliding
                ? await AssignFinalLeaseAsync(storeKey, entry, needsNewLease, token).InPlace()
                : await GetOrGrantLeaseAsync(storeKey, entry, needsNewLease, token).InPlace();
            try
            {
                await store.PutAsync(storeKey, encodedEntry, new PutOptions { Lease = leaseId, CachePrefix = _prefixBytes }, token).InPlace();
                return;
            }
            catch (RaftKvException error) when (error.Error == RaftKvError.LeaseNotFound && !needsNewLease)
            {
                // The lease expired or was revoked after it was chosen. Retry with a new lease.
            }
        }
    }

    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    private async Task<byte[]?> UseAsync(string key, bool copiesValue, CancellationToken token)
    {
        string storeKey = ToStoreKey(key);
        if (await store.GetAsync(storeKey, cancellationToken: token).InPlace() is not { } pair
            || CacheEntry.Decode(pair.Value) is not { } entry || entry.HasExpired(time.GetUtcNow()))
        {
            return null;
        }
        // The wall clock has a say, because the monotonic one stands still while the machine sleeps.
        if (entry.SlidingExpiration > TimeSpan.Zero
            && (entry.NeedsTouch(time.GetUtcNow()) || !_slidingLeases.Lasts(pair.Lease, entry.SlidingExpiration))
            && await _slidingLeases.RenewAsync(pair.Lease, token).InPlace() is null)
        {
            return null;
        }
        if (entry.NeedsTouch(time.GetUtcNow()) || entry.SlidesPastExpiration(time.GetUtcNow()))
            await RecordUseAsync(storeKey, pair, entry, token).InPlace();
        return copiesValue ? entry.Value.ToArray() : null;
    }

    private TTask WarnOfBlocking<TTask>(TTask call, [CallerMemberName] string method = "")
    {
        if (BlockingCallLogger is { } logger && !Interlocked.Exchange(ref _hasWarnedOfBlocking, true))
            HostingLog.SynchronousCacheCall(logger, method);
        return call;
    }

    // The condition keeps a concurrent Set or Remove from being undone.
    private async Task RecordUseAsync(string storeKey, KeyValue pair, CacheEntry entry, CancellationToken token)
    {
        for (bool needsNewLease = false; ; needsNewLease = true)
        {
            try
            {
                Operation put = entry.SlidesPastExpiration(time.GetUtcNow())
                    ? Operation.Put(
                        storeKey, entry.WithoutSliding().Encode(),
                        new PutOptions { Lease = await AssignFinalLeaseAsync(storeKey, entry, needsNewLease, token).InPlace() })
                    : Operation.Put(storeKey, entry.Touch(time.GetUtcNow()).Encode(), new PutOptions { KeepsLease = true });
                await store.TransactAsync(Transaction.When(Compare.ModRevision(storeKey).Equal(pair.ModRevision)).Then(put), token).InPlace();
                return;
            }
            catch (RaftKvException error) when (error.Error == RaftKvError.LeaseNotFound && !needsNewLease)
            {
                // The lease expired or was revoked after it was chosen. Retry with a new lease.
            }
            catch (Exception e) when (e is InvalidRequestException
                or RaftKvException { Error: RaftKvError.NoSpace or RaftKvError.AccessDenied or RaftKvError.LeaseNotFound })
            {
                // Reads still work in a full store and for a read-only user. The entry then expires as if this read had not happened.
                return;
            }
        }
    }

    // Not rounded to a power of two, which could keep the entry for longer than its sliding lease would.
    private ValueTask<long> AssignFinalLeaseAsync(string storeKey, CacheEntry entry, bool needsNewLease, CancellationToken token)
    {
        TimeSpan timeToLive = TimeSpan.FromSeconds(Math.Max(1, entry.TimeLeft(time.GetUtcNow()).TotalSeconds));
        return _leasePool.AssignLeaseAsync(ExpiringPut.Of(Encoding.UTF8.GetBytes(storeKey), timeToLive), needsNewLease, token);
    }

    private string ToStoreKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return prefix + key;
    }

    private async ValueTask<long> GetOrGrantLeaseAsync(string storeKey, CacheEntry entry, bool needsNewLease, CancellationToken token)
    {
        if (entry.SlidingExpiration == TimeSpan.Zero)
        {
            // Reads enforce the exact expiration, so round the lease up to a power of two. Entries with different lifetimes can then share a lease.
            TimeSpan remainingTime = entry.TimeLeft(time.GetUtcNow());
            TimeSpan roundedTtl = TimeSpan.FromSeconds(
                (long)BitOperations.RoundUpToPowerOf2((ulong)Math.Max(1, Math.Ceiling(remainingTime.TotalSeconds))));
            return entry.ExpiresAtUnixMillis == 0 || roundedTtl > ILeases.TimeToLiveMax
                ? 0
                : await _leasePool.AssignLeaseAsync(ExpiringPut.Of(Encoding.UTF8.GetBytes(storeKey), roundedTtl), needsNewLease, token).InPlace();
        }
        // Reuse the entry's lease if possible, because session state is rewritten frequently. A stale read will do: no other key has that
        // lease, and the put fails if the lease is gone.
        ReadOptions? readOptions = StoreContext.Of(store).HasRecentCopy ? LocalReadOptions : null;
        if (!needsNewLease && await store.GetAsync(storeKey, readOptions, token).InPlace() is { } existingPair
            && CacheEntry.Decode(existingPair.Value) is { } oldEntry && oldEntry.SlidingSeconds == entry.SlidingSeconds
            && (_slidingLeases.Lasts(existingPair.Lease, entry.SlidingExpiration)
                || await _slidingLeases.RenewAsync(existingPair.Lease, token).InPlace() >= entry.SlidingExpiration))
        {
            return existingPair.Lease;
        }
        return await _slidingLeases.GrantAsync(entry.SlidingExpiration, token).InPlace();
    }
}
