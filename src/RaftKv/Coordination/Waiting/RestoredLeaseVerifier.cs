using System.Collections.Concurrent;
using RaftKv.Leases;

namespace RaftKv.Coordination;

/// <summary>
/// Keeps a restored store from reporting the service instances and leaders of the original cluster. Their leases are restored too, but only a holder
/// that uses this store renews its lease here.
/// </summary>
/// <remarks>A key that may predate a restore is doubtful. It cannot simply be hidden, because its holder may now use this store.</remarks>
internal sealed class RestoredLeaseVerifier(IKeyValueStore store, TimeProvider timeProvider)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    // The etcd API rounds a lease's remaining time to seconds, and the leader expires a lease slightly late.
    private static readonly TimeSpan LeaseExpiryTolerance = TimeSpan.FromSeconds(2);

    // When each lease was last seen to be renewed. A further restore makes it doubtful again.
    private readonly ConcurrentDictionary<long, (RestoreRecord Restore, long Revision)> _confirmationByLease = new();

    /// <summary>Waits until the lease of each doubtful key is renewed or has expired. That takes up to about one time to live.</summary>
    /// <returns>True if no key was doubtful. Otherwise, the caller must read the keys again.</returns>
    public async ValueTask<bool> WaitForUnconfirmedLeasesAsync(IReadOnlyList<KeyValue> pairs, long revision, CancellationToken cancellationToken)
    {
        if (pairs.Count == 0)
            return true;
        RestoreRecord restore = await StoreContext.Of(store).ReadRestoreAsync(cancellationToken).InPlace();
        long[] unconfirmedLeaseIds = [.. pairs.Where(MayPredateRestore).Select(static pair => pair.Lease).Distinct()];
        await Task.WhenAll(unconfirmedLeaseIds.Select(leaseId => WaitForRenewalOrExpiryAsync(leaseId, restore, revision, cancellationToken)))
            .InPlace();
        return unconfirmedLeaseIds.Length == 0;

        // A renewal counts like a write that follows the revision at which it was seen.
        bool MayPredateRestore(KeyValue pair) => pair.Lease != 0 && restore.MayPredateRestore(
            _confirmationByLease.TryGetValue(pair.Lease, out (RestoreRecord Restore, long Revision) confirmation) && confirmation.Restore == restore
                ? Math.Max(pair.ModRevision, confirmation.Revision + 1)
                : pair.ModRevision,
            revision);
    }

    // Polls a lease until it has expired or was renewed. A renewal is detected by the expiry time moving forward.
    private async Task WaitForRenewalOrExpiryAsync(long leaseId, RestoreRecord restore, long revision, CancellationToken cancellationToken)
    {
        long startedAt = timeProvider.GetTimestamp();
        TimeSpan? firstObservedExpiry = null;
        while (true)
        {
            TimeSpan elapsedAtRequest = timeProvider.GetElapsedTime(startedAt);
            LeaseStatus? status = await store.Leases.GetAsync(leaseId, cancellationToken: cancellationToken).InPlace();
            firstObservedExpiry ??= timeProvider.GetElapsedTime(startedAt) + status?.Remaining;
            if (elapsedAtRequest + status?.Remaining > firstObservedExpiry + LeaseExpiryTolerance)
            {
                _confirmationByLease[leaseId] = (restore, revision);
                return;
            }
            // Pause after the expiry too, because the lease's keys may be deleted slightly later.
            await InPlaceTask.Delay(PollInterval, timeProvider).OrCanceled(cancellationToken).InPlace();
            if (status is null)
                return;
        }
    }
}
