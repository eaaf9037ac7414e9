using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>The content of one log entry of the leader, and the requests that wait for it.</summary>
internal sealed class LeaseLogBatch
{
    public List<LeaseRemainingTime> RemainingTimes { get; } = [];

    /// <summary>The renewals to acknowledge once the entry is applied.</summary>
    public List<LeaseCall> WaitingRenewals { get; } = [];

    /// <summary>What <see cref="LeaderLeaseEntry.LoggedDeadlineLocalMillis"/> becomes once the entry is applied.</summary>
    public Dictionary<LeaderLeaseEntry, long> LoggedDeadlines { get; } = [];

    public List<LeaderLeaseEntry> ExpiringLeases { get; } = [];

    /// <summary>Readings that remove a lease without keys. Only those whose lease has no keys on the leader are logged.</summary>
    public List<LeaseRemainingTime> UnusedLeaseRemovals { get; } = [];

    /// <summary>Null before the format with the cluster's clock is active.</summary>
    public ClusterClockReading? ClockReading { get; set; }

    public bool IsEmpty => RemainingTimes.Count == 0 && ClockReading is null;
}
