using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Backups;

/// <summary>Restores the leases that keys are attached to, and that the backup files or a salvaged store lack.</summary>
internal sealed class MissingLeaseRestorer
{
    /// <summary>The default time to live of a lock.</summary>
    public const long DefaultLockTtlMillis = 10_000;

    private const int LeaseIdsInWarningMax = 100;

    private readonly SortedSet<long> _missingLeaseIds = [];
    private readonly HashSet<long> _lockKeyLeaseIds = [];

    /// <summary>Whether a lease that holds a lock expires even if other keys are attached to it.</summary>
    public bool ExpiresDataWithLocks { get; init; }

    /// <summary>Notes the lease of a key version that was just loaded.</summary>
    public void TrackLeaseOfKey(MvccWriteTransaction batch, ReadOnlySpan<byte> key, long leaseId)
    {
        if (batch.GetBlob(BlobNames.ForLease(leaseId)) is not null)
            return;
        _missingLeaseIds.Add(leaseId);
        if (LockKeyMatcher.Matches(key, leaseId))
            _lockKeyLeaseIds.Add(leaseId);
    }

    /// <summary>Uses a time to live from a file without a journal. If an ID was granted several times, the longest time applies.</summary>
    public void RestoreLeaseWithLongestTtl(MvccWriteTransaction batch, long leaseId, long timeToLiveMillis)
    {
        if (batch.GetBlob(BlobNames.ForLease(leaseId)) is { } blob
            ? LeaseRecord.Decode(blob).TimeToLiveMillis < timeToLiveMillis
            : _missingLeaseIds.Contains(leaseId))
            LeaseAndRecordBackupCodec.PutLease(batch, leaseId, timeToLiveMillis);
    }

    /// <summary>Keeps the keys of the leases whose time to live is still unknown. Returns a warning if there are any.</summary>
    public string? ResolveLeasesWithUnknownTtl(MvccWriteTransaction batch, string sourceName = "backup")
    {
        List<long> nonExpiringLeaseIds = [];
        foreach (long leaseId in _missingLeaseIds.Where(leaseId => batch.GetBlob(BlobNames.ForLease(leaseId)) is null))
        {
            if (batch.KeysOfLease(leaseId, default, bytesMax: 1).Count == 0)
                continue;
            // A hold must expire, because its holder belongs to the old cluster and will never release it.
            bool isLockLease = (ExpiresDataWithLocks && _lockKeyLeaseIds.Contains(leaseId)) || IsLockOrClaimLease(batch, leaseId);
            LeaseAndRecordBackupCodec.PutLease(
                batch, leaseId, isLockLease ? DefaultLockTtlMillis : (long)StoreRequestValidator.TimeToLiveMax.TotalMilliseconds);
            if (!isLockLease)
                nonExpiringLeaseIds.Add(leaseId);
        }
        return nonExpiringLeaseIds.Count == 0
            ? null
            : $"The {sourceName} lacks the time to live of {nonExpiringLeaseIds.Count} of the leases, so their keys were restored and will not "
                + "expire. Put those keys again with a time to live, or delete them by revoking the leases. "
                + "The leases have the maximum time to live, and these hexadecimal IDs: "
                + $"{string.Join(", ", nonExpiringLeaseIds.Take(LeaseIdsInWarningMax).Select(static leaseId => $"{leaseId:x}"))}"
                + $"{(nonExpiringLeaseIds.Count > LeaseIdsInWarningMax ? " and others" : "")}.";
    }

    // In earlier releases, the claim of a queue item is an empty key, which inherits the lease of its consumer's key in the wait queue.
    private bool IsLockOrClaimLease(MvccWriteTransaction batch, long leaseId) => batch.KeysOfLease(leaseId, default, int.MaxValue).All(
        key => LockKeyMatcher.Matches(key.Span, leaseId)
        || (batch.Get(key.Span) is { Value: var value }
            && (QueueConsumerKeyMatcher.Matches(key.Span, value.Span) || (value.IsEmpty && _lockKeyLeaseIds.Contains(leaseId)))));
}
