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
internal sealed class LeaseEntry
{
    /// <summary>The value of <see cref="LoggedDeadline"/> for a held lease.</summary>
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
    /// <param name="clusterTime">The time on the cluster's clock.</param>
    public LeaseEntry(long id, in LeaseRecord record, long now, long clusterTime)
    {
        (Id, GrantIndex, TimeToLiveMillis) = (id, record.GrantIndex, record.TimeToLiveMillis);
        HasInheritedDeadline = record.Deadline is not null;
        _loggedRemainingMillis = record.RemainingMillisAt(clusterTime);
        Deadline = now + _loggedRemainingMillis;
        // Force the first renewal through the log if the deadline is inherited, because this leader's clock may be behind the next leader's estimate.
        LoggedDeadline = HasInheritedDeadline || record.RemainingMillis < TimeToLiveMillis ? long.MinValue : NoDeadline;
        NeedsLogging = !HasInheritedDeadline && LoggedDeadline != NoDeadline;
    }

    public long Id { get; }

    public long GrantIndex { get; }

    public long TimeToLiveMillis { get; }

    public bool ExpiresDuringDowntime => TtlLeaseIdRange.Contains(Id);

    /// <summary>When the lease expires.</summary>
    public long Deadline { get; private set; }

    /// <summary>The next leader keeps the lease at least until this time. A renewal beyond it must go through the log.</summary>
    public long LoggedDeadline { get; set; }

    /// <summary>Whether the deadline must be logged as soon as possible.</summary>
    public bool NeedsLogging { get; set; }

    /// <summary>Whether the lease existed before this term, and has not been renewed in it.</summary>
    public bool IsInherited { get; set; }

    /// <summary>Whether the deadline still comes from a stored deadline of an earlier leader.</summary>
    public bool HasInheritedDeadline { get; private set; }

    /// <summary>Whether the lease's expiry has been proposed. Requests then wait for the result.</summary>
    public bool IsExpiring { get; set; }

    /// <summary>
    /// The due time of the lease's current item in the table's priority queue, or null. The lease's other items there are outdated.
    /// </summary>
    public long? QueuedDueTime { get; set; }

    /// <summary>Whether the last two renewals were so close together that the lease should be renewed without log entries.</summary>
    public bool IsRenewedOften { get; private set; }

    /// <summary>Added to the logged deadline of a lease of expiring keys, so that the next puts renew it without a log entry.</summary>
    public long SlackMillis => ExpiresDuringDowntime ? SlackMillisMin + (TimeToLiveMillis / 1000) : 0;

    public void Renew(long now)
    {
        IsRenewedOften = now - (Deadline - TimeToLiveMillis) < UnloggedMillisMax;
        Deadline = Math.Max(Deadline, now + TimeToLiveMillis);
        (IsInherited, HasInheritedDeadline) = (false, false);
    }

    public void ShortenDeadline(long deadline) => Deadline = Math.Min(Deadline, deadline);

    /// <summary>Notes that the remaining time is being logged.</summary>
    public void MarkLogged(long now) => (NeedsLogging, _loggedRemainingMillis) = (false, Deadline - now);

    /// <summary>When the lease must be recorded or expired.</summary>
    /// <param name="hasClusterClock">
    /// Whether the log has a clock. Without one, the log holds a remaining time, which must be rewritten periodically.
    /// </param>
    public long NextActionAt(bool hasClusterClock)
    {
        if (NeedsLogging || (hasClusterClock && ExpiresDuringDowntime && LoggedDeadline == NoDeadline))
            return long.MinValue;
        if (LoggedDeadline == NoDeadline)
            return Deadline - TimeToLiveMillis + Math.Min(
                TimeToLiveMillis * UnloggedTimeToLiveTenths / 10, hasClusterClock ? UnloggedMillisMax : long.MaxValue);
        return hasClusterClock
            ? Deadline
            : Math.Min(Deadline, Deadline - _loggedRemainingMillis + Math.Max(LogIntervalMillisMin, TimeToLiveMillis / 8));
    }
}
