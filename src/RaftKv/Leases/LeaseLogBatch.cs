using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>The content of one log entry of the leader, and the requests that wait for it.</summary>
internal sealed class LeaseLogBatch
{
    // Later commands wait while an entry's keys are deleted. This is what one shared lease holds.
    private const int DeletedKeysMax = 1024;

    public List<LeaseRemainingTime> RemainingTimes { get; } = [];

    /// <summary>The renewals to acknowledge once the entry is applied.</summary>
    public List<LeaseCall> WaitingRenewals { get; } = [];

    /// <summary>What <see cref="LeaderLeaseEntry.LoggedDeadlineLocalMillis"/> becomes once the entry is applied.</summary>
    public Dictionary<LeaderLeaseEntry, long> LoggedDeadlines { get; } = [];

    public List<LeaderLeaseEntry> ExpiringLeases { get; } = [];

    /// <summary>The overdue leases that <see cref="LimitDeletedKeys"/> has left for a later entry.</summary>
    public List<LeaderLeaseEntry> PostponedLeases { get; } = [];

    /// <summary>Readings that remove a lease without keys. Only those whose lease has no keys on the leader are logged.</summary>
    public List<LeaseRemainingTime> UnusedLeaseRemovals { get; } = [];

    /// <summary>Null before the format with the cluster's clock is active.</summary>
    public ClusterClockReading? ClockReading { get; set; }

    public bool IsEmpty => RemainingTimes.Count == 0 && ClockReading is null;

    /// <summary>Postpones the expiries beyond the limit of keys. The first lease always stays, because its keys must end at one revision.</summary>
    /// <returns>How many leases were postponed.</returns>
    public int LimitDeletedKeys(MvccReadTransaction view)
    {
        (int keptCount, int keyCount) = (0, 0);
        for (; keptCount < ExpiringLeases.Count; keptCount++)
        {
            keyCount += view.CountKeysOfLease(ExpiringLeases[keptCount].Id, DeletedKeysMax + 1 - keyCount);
            if (keyCount > DeletedKeysMax)
                break;
        }
        PostponedLeases.AddRange(ExpiringLeases.Skip(Math.Max(1, keptCount)));
        ExpiringLeases.RemoveRange(ExpiringLeases.Count - PostponedLeases.Count, PostponedLeases.Count);
        HashSet<long> postponedIds = [.. PostponedLeases.Select(static entry => entry.Id)];
        return RemainingTimes.RemoveAll(time => postponedIds.Contains(time.LeaseId));
    }
}
