using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Leases;

/// <summary>A leader's leases, indexed by ID and by the time of their next action: writing the deadline to the log, or expiring.</summary>
/// <remarks>It is not thread-safe. The lease manager's lock guards it.</remarks>
internal sealed class LeaderLeaseTable
{
    private const int StaleQueueItemsTolerated = 1024;

    // A renewal leaves the lease's item in its priority queue. The lease is rescheduled when that item is due.
    private readonly Dictionary<long, LeaderLeaseEntry> _leases = [];
    private readonly PriorityQueue<LeaderLeaseEntry, long> _dueQueueByUptime = new();
    private readonly PriorityQueue<LeaderLeaseEntry, long> _dueQueueByTotalTime = new();

    public int Count => _leases.Count;

    /// <summary>How many leases have a logged deadline, and so depend on the cluster's clock.</summary>
    public int LoggedDeadlineCount { get; private set; }

    public IEnumerable<LeaderLeaseEntry> Entries => _leases.Values;

    /// <summary>Whether the format with the cluster's clock is active.</summary>
    public bool HasClusterClock { get; private set; }

    public LeaderLeaseEntry? Find(long id) => _leases.GetValueOrDefault(id);

    /// <summary>Switches to the cluster's clock, which needs a deadline in place of each remaining time in the log.</summary>
    public void EnableClusterClock()
    {
        HasClusterClock = true;
        foreach (LeaderLeaseEntry entry in Entries)
        {
            entry.MustLogDeadline |= entry.LoggedDeadlineLocalMillis != LeaderLeaseEntry.NoDeadline;
            Schedule(entry);
        }
    }

    /// <summary>Applies a change from the state machine. A change that the table already has is ignored.</summary>
    public void Apply(in LeaseChange change, ClusterTime localTime, ClusterTime clusterTime, bool isInherited)
    {
        LeaderLeaseEntry? existingEntry = Find(change.Id);
        if (change.Record is { } record && existingEntry?.GrantLogIndex == record.GrantLogIndex)
            return;
        if (existingEntry is not null)
        {
            SetLoggedDeadline(existingEntry, LeaderLeaseEntry.NoDeadline);
            existingEntry.QueuedDueTime = null;
            _leases.Remove(change.Id);
        }
        if (change.Record is { } grantedRecord)
        {
            LeaderLeaseEntry entry = new(
                change.Id, grantedRecord, localTime.MillisOnClockOfLease(change.Id), clusterTime.MillisOnClockOfLease(change.Id))
            {
                IsUnrenewedFromEarlierTerm = isInherited,
            };
            _leases.Add(change.Id, entry);
            LoggedDeadlineCount += entry.LoggedDeadlineLocalMillis == LeaderLeaseEntry.NoDeadline ? 0 : 1;
            Schedule(entry);
        }
    }

    public void SetLoggedDeadline(LeaderLeaseEntry entry, long deadline)
    {
        LoggedDeadlineCount +=
            (deadline == LeaderLeaseEntry.NoDeadline ? 0 : 1) - (entry.LoggedDeadlineLocalMillis == LeaderLeaseEntry.NoDeadline ? 0 : 1);
        entry.LoggedDeadlineLocalMillis = deadline;
    }

    /// <summary>Queues a lease for the time at which it is due, unless it is already queued for an earlier time.</summary>
    public void Schedule(LeaderLeaseEntry entry, long notBefore = long.MinValue)
    {
        long dueAt = Math.Max(notBefore, entry.NextLogOrExpiryTime(HasClusterClock));
        if (entry.QueuedDueTime <= dueAt)
            return;
        entry.QueuedDueTime = dueAt;
        PriorityQueue<LeaderLeaseEntry, long> queue = entry.ExpiresDuringDowntime ? _dueQueueByTotalTime : _dueQueueByUptime;
        queue.Enqueue(entry, dueAt);
        if (queue.Count > (2 * Count) + StaleQueueItemsTolerated)
            DropStaleQueueItems(queue);
    }

    public bool HasDueLease(ClusterTime now) => HasDueLease(_dueQueueByUptime, now.UptimeMillis) || HasExpiringKeysDue(now.MillisIncludingDowntime);

    public bool HasExpiringKeysDue(long nowTotalMillis) => HasDueLease(_dueQueueByTotalTime, nowTotalMillis);

    /// <summary>Removes the next lease that is due from its queue. Returns null if none is due.</summary>
    public LeaderLeaseEntry? TakeDueLease(ClusterTime now)
    {
        LeaderLeaseEntry? entry = HasDueLease(_dueQueueByUptime, now.UptimeMillis) ? _dueQueueByUptime.Dequeue()
            : HasExpiringKeysDue(now.MillisIncludingDowntime) ? _dueQueueByTotalTime.Dequeue()
            : null;
        entry?.QueuedDueTime = null;
        return entry;
    }

    /// <summary>Takes a lease ahead of the others in its queue. Returns null if it is not due.</summary>
    public LeaderLeaseEntry? TakeLeaseIfDue(long id, ClusterTime now)
    {
        if (Find(id) is not { QueuedDueTime: { } dueAt } entry || dueAt > now.MillisOnClockOfLease(id))
            return null;
        entry.QueuedDueTime = null;
        return entry;
    }

    private static bool HasDueLease(PriorityQueue<LeaderLeaseEntry, long> queue, long now)
    {
        while (queue.TryPeek(out LeaderLeaseEntry? entry, out long dueAt) && dueAt <= now)
        {
            if (entry.QueuedDueTime == dueAt)
                return true;
            queue.Dequeue();
        }
        return false;
    }

    private static void DropStaleQueueItems(PriorityQueue<LeaderLeaseEntry, long> queue)
    {
        (LeaderLeaseEntry, long)[] currentItems =
            [.. queue.UnorderedItems.Where(static item => item.Element.QueuedDueTime == item.Priority).Distinct()];
        queue.Clear();
        queue.EnqueueRange(currentItems);
    }
}
