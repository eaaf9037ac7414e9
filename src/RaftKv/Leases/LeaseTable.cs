using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Leases;

/// <summary>A leader's leases, indexed by ID and by the time of their next action: writing the deadline to the log, or expiring.</summary>
/// <remarks>It is not thread-safe. The keeper's lock guards it.</remarks>
internal sealed class LeaseTable
{
    private const int OutdatedPlacesMin = 1024;

    // A renewal leaves the lease's item in its priority queue. The lease is rescheduled when that item is due.
    private readonly Dictionary<long, LeaseEntry> _leases = [];
    private readonly PriorityQueue<LeaseEntry, long> _byRunningTime = new();
    private readonly PriorityQueue<LeaseEntry, long> _byTotalTime = new();

    public int Count => _leases.Count;

    /// <summary>How many leases have a logged deadline, and so depend on the cluster's clock.</summary>
    public int WithDeadline { get; private set; }

    public IEnumerable<LeaseEntry> Entries => _leases.Values;

    /// <summary>Whether the format with the cluster's clock is active.</summary>
    public bool HasClock { get; private set; }

    public LeaseEntry? Find(long id) => _leases.GetValueOrDefault(id);

    /// <summary>Switches to the cluster's clock, which needs a deadline in place of each remaining time in the log.</summary>
    public void UseClock()
    {
        HasClock = true;
        foreach (LeaseEntry entry in Entries)
        {
            entry.IsStale |= entry.Recorded != LeaseEntry.Held;
            Schedule(entry);
        }
    }

    /// <summary>Applies a change from the state machine. A change that the table already has is ignored.</summary>
    public void Take(in LeaseChange change, ClockTime now, ClockTime clock, bool isInherited)
    {
        LeaseEntry? known = Find(change.Id);
        if (change.Record is { } record && known?.Grant == record.Grant)
            return;
        if (known is not null)
        {
            SetRecorded(known, LeaseEntry.Held);
            known.QueuedAt = null;
            _leases.Remove(change.Id);
        }
        if (change.Record is { } granted)
        {
            LeaseEntry entry = new(change.Id, granted, now.For(change.Id), clock.For(change.Id)) { IsInherited = isInherited };
            _leases.Add(change.Id, entry);
            WithDeadline += entry.Recorded == LeaseEntry.Held ? 0 : 1;
            Schedule(entry);
        }
    }

    public void SetRecorded(LeaseEntry entry, long recorded)
    {
        WithDeadline += (recorded == LeaseEntry.Held ? 0 : 1) - (entry.Recorded == LeaseEntry.Held ? 0 : 1);
        entry.Recorded = recorded;
    }

    /// <summary>Queues a lease for the time at which it is due, unless it is already queued for an earlier time.</summary>
    public void Schedule(LeaseEntry entry, long notBefore = long.MinValue)
    {
        long at = Math.Max(notBefore, entry.Due(HasClock));
        if (entry.QueuedAt <= at)
            return;
        entry.QueuedAt = at;
        PriorityQueue<LeaseEntry, long> queue = entry.CountsDowntime ? _byTotalTime : _byRunningTime;
        queue.Enqueue(entry, at);
        if (queue.Count > (2 * Count) + OutdatedPlacesMin)
            DropOutdated(queue);
    }

    public bool IsDue(ClockTime now) => IsDue(_byRunningTime, now.Running) || HasExpiringKeysDue(now.Total);

    public bool HasExpiringKeysDue(long total) => IsDue(_byTotalTime, total);

    /// <summary>Removes the next lease that is due from its queue. Returns null if none is due.</summary>
    public LeaseEntry? TakeDue(ClockTime now)
    {
        LeaseEntry? entry = IsDue(_byRunningTime, now.Running) ? _byRunningTime.Dequeue()
            : HasExpiringKeysDue(now.Total) ? _byTotalTime.Dequeue()
            : null;
        entry?.QueuedAt = null;
        return entry;
    }

    private static bool IsDue(PriorityQueue<LeaseEntry, long> queue, long now)
    {
        while (queue.TryPeek(out LeaseEntry? entry, out long at) && at <= now)
        {
            if (entry.QueuedAt == at)
                return true;
            queue.Dequeue();
        }
        return false;
    }

    private static void DropOutdated(PriorityQueue<LeaseEntry, long> queue)
    {
        (LeaseEntry, long)[] current = [.. queue.UnorderedItems.Where(static place => place.Element.QueuedAt == place.Priority).Distinct()];
        queue.Clear();
        queue.EnqueueRange(current);
    }
}
