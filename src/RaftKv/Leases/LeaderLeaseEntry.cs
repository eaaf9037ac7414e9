using RaftKv.Commands;
using RaftKv.Machine;

namespace RaftKv.Leases;

/// <summary>
/// A lease in the leader's memory. Times are milliseconds of the local <see cref="LocalLeaseClock"/>, on the scale that the lease uses.
/// </summary>
/// <remarks>
/// The log either has a deadline for the lease, or marks the lease as held. A held lease is renewed without log entries, so the next leader gives it
/// its full time to live. The deadline is logged when the renewals stop.
/// </remarks>
internal sealed class LeaderLeaseEntry
{
    /// <summary>The value of <see cref="LoggedDeadlineLocalMillis"/> for a held lease.</summary>
    public const long NoDeadline = long.MaxValue;

    // A held lease gets a logged deadline after this many tenths of its time to live without a renewal. Holders usually renew after a third, so their
    // renewals need no log entry.
    private const int UnloggedTimeToLiveTenths = 4;

    // The most that a leader crash can extend a held lease. Even with the election, the extension stays below a minute.
    private const long UnloggedMillisMax = 45_000;

    private const long LogIntervalMillisMin = 1000;
    private const long SlackMillisMin = 250;

    // The remaining time that was last logged.
    private long _loggedRemainingMillis;

    /// <param name="id">The lease.</param>
    /// <param name="record">Its stored state.</param>
    /// <param name="now">The local time.</param>
    /// <param name="clusterTimeMillis">The time on the cluster's clock.</param>
    public LeaderLeaseEntry(long id, in LeaseRecord record, long now, long clusterTimeMillis)
    {
        (Id, GrantLogIndex, TimeToLiveMillis) = (id, record.GrantLogIndex, record.TimeToLiveMillis);
        HasInheritedDeadline = record.DeadlineClusterMillis is not null;
        _loggedRemainingMillis = record.RemainingMillisAt(clusterTimeMillis);
        DeadlineLocalMillis = now + _loggedRemainingMillis;
        // Force the first renewal through the log if the deadline is inherited, because this leader's clock may be behind the next leader's estimate.
        LoggedDeadlineLocalMillis = HasInheritedDeadline || record.RemainingMillis < TimeToLiveMillis ? long.MinValue : NoDeadline;
        MustLogDeadline = !HasInheritedDeadline && LoggedDeadlineLocalMillis != NoDeadline;
    }

    public long Id { get; }

    public long GrantLogIndex { get; }

    /// <summary>The lease's keys at the last check, if they are many. The lease manager's lock does not guard this.</summary>
    public LeaseKeyRevisions? KeyRevisions { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public long TimeToLiveMillis { get; }

    /// <summary>The lease has lost no key after this revision.</summary>
    public long KeyDetachedRevision { get; set; }

    public bool ExpiresDuringDowntime => TtlLeaseIdRange.Contains(Id);

    /// <summary>When the lease expires.</summary>
    public long DeadlineLocalMillis { get; private set; }

    /// <summary>The next leader keeps the lease at least until this time. A renewal beyond it must go through the log.</summary>
    public long LoggedDeadlineLocalMillis { get; set; }

    /// <summary>Whether the deadline must be logged as soon as possible.</summary>
    public bool MustLogDeadline { get; set; }

    /// <summary>Whether the lease existed before this term, and has not been renewed in it.</summary>
    public bool IsUnrenewedFromEarlierTerm { get; set; }

    /// <summary>Whether the deadline still comes from a stored deadline of an earlier leader.</summary>
    public bool HasInheritedDeadline { get; private set; }

    /// <summary>Whether the previous leader has stated the remaining time. That already accounts for any time that this leader has missed.</summary>
    public bool IsDeadlineHandedOver { get; set; }

    /// <summary>Whether the lease's expiry has been proposed. Requests then wait for the result.</summary>
    public bool IsExpiryProposed { get; set; }

    /// <summary>
    /// The due time of the lease's current item in the table's priority queue, or null. The lease's other items there are outdated.
    /// </summary>
    public long? QueuedDueTime { get; set; }

    /// <summary>Whether the last two renewals were so close together that the lease should be renewed without log entries.</summary>
    public bool IsRenewedOften { get; private set; }

    /// <summary>Added to the logged deadline of a lease of expiring keys, so that the next puts renew it without a log entry.</summary>
    public long LoggedDeadlineSlackMillis => ExpiresDuringDowntime ? SlackMillisMin + (TimeToLiveMillis / 1000) : 0;

    public void Renew(long now)
    {
        IsRenewedOften = now - (DeadlineLocalMillis - TimeToLiveMillis) < UnloggedMillisMax;
        DeadlineLocalMillis = Math.Max(DeadlineLocalMillis, now + TimeToLiveMillis);
        (IsUnrenewedFromEarlierTerm, HasInheritedDeadline) = (false, false);
    }

    public void ShortenDeadline(long deadline) => DeadlineLocalMillis = Math.Min(DeadlineLocalMillis, deadline);

    /// <summary>Notes that the remaining time is being logged.</summary>
    public void MarkLogged(long now) => (MustLogDeadline, _loggedRemainingMillis) = (false, DeadlineLocalMillis - now);

    /// <summary>When the lease must be recorded or expired.</summary>
    /// <param name="hasClusterClock">
    /// Whether the log has a clock. Without one, the log holds a remaining time, which must be rewritten periodically.
    /// </param>
    public long NextLogOrExpiryTime(bool hasClusterClock)
    {
        if (MustLogDeadline || (hasClusterClock && ExpiresDuringDowntime && LoggedDeadlineLocalMillis == NoDeadline))
            return long.MinValue;
        if (LoggedDeadlineLocalMillis == NoDeadline)
            return DeadlineLocalMillis - TimeToLiveMillis + Math.Min(
                TimeToLiveMillis * UnloggedTimeToLiveTenths / 10, hasClusterClock ? UnloggedMillisMax : long.MaxValue);
        return hasClusterClock
            ? DeadlineLocalMillis
            : Math.Min(DeadlineLocalMillis, DeadlineLocalMillis - _loggedRemainingMillis + Math.Max(LogIntervalMillisMin, TimeToLiveMillis / 8));
    }
}
