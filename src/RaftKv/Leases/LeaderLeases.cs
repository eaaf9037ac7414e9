using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// The leases and the cluster's clock during one leader's term. It decides what goes into the log; <see cref="LeaseKeeper"/> does the I/O. Not
/// thread-safe: the keeper's lock guards it.
/// </summary>
internal sealed class LeaderLeases
{
    // How often the clock is logged while a deadline depends on it. A crash of all members loses at most this much running time.
    private const long TickMillis = 5000;

    // The most leases that one log entry expires. Their keys are deleted in one batch, which delays later commands.
    private const int ExpiriesMax = 1000;

    // How many passes a new leader waits for the wall clocks of voters that do not respond.
    private const int PollPassesMax = 3;

    // A shorter downtime is ignored, because rounding and latency can cause it.
    private const long DowntimeMillisMin = 50;

    private readonly LeaseTime _time;
    private readonly LeaseTable _table = new();
    private readonly UnusedLeases _unused;
    private readonly WallClocks _wallClocks;
    private readonly List<LeaseCall> _unlogged = [];

    // The cluster's clock minus the local time. It is fixed once this term has logged the clock.
    private ClockTime _offset;
    private bool _hasLoggedClock;
    private long _tickedAt;

    private long _downtime;
    private int _pollPassesLeft;
    private bool _awaitsQuorum;
    private long? _sweepUntil;
    private LeaseBatch? _logging;
    private bool _hasLoggingFailed;
    private bool _isStopping;

    /// <param name="time">The local time.</param>
    /// <param name="leases">The stored leases.</param>
    /// <param name="last">The last replicated reading of the clock.</param>
    /// <param name="offset">The cluster's clock minus the local time.</param>
    /// <param name="hasClock">Whether the format with the cluster's clock is active.</param>
    public LeaderLeases(LeaseTime time, List<LeaseChange> leases, ClockReading last, ClockTime offset, bool hasClock)
    {
        (_time, _offset, _tickedAt) = (time, offset, last.Time.Total - offset.Total);
        _wallClocks = new WallClocks(last, offset.Total);
        if (hasClock)
            _table.UseClock();
        _unused = new UnusedLeases(_table);
        Apply(leases, isInherited: true);
        _awaitsQuorum = leases.Exists(static lease => ExpiryLeaseIds.Contains(lease.Id) && lease.Record?.Deadline is not null);
        (_pollPassesLeft, IsSwept) = _awaitsQuorum ? (PollPassesMax, false) : (0, true);
    }

    /// <summary>Whether the keys that expired before this term or the last sweep are deleted, or deleting them has failed.</summary>
    public bool IsSwept { get; private set; }

    /// <summary>Whether this leader must poll the voters, to send them the cluster's clock and to sample their wall clocks.</summary>
    public bool Polls => _table is { HasClock: true, Count: > 0 };

    /// <summary>Whether no wall clock has been sampled since polling began.</summary>
    public bool LacksWallClocks => _wallClocks.Count == 0;

    public ClockTime Clock => _time.Now() + _offset;

    /// <summary>
    /// Whether there is something to log. A term's first entry waits until a quorum has reported its wall clocks, because the entry overwrites the
    /// stored readings from which downtime is computed.
    /// </summary>
    public bool HasWork => !_awaitsQuorum && _time.Now() is var now && (_unlogged.Count > 0 || _table.IsDue(now) || IsTickDue(now));

    public void Apply(IReadOnlyList<LeaseChange> changes, bool isInherited = false)
    {
        ClockTime now = _time.Now();
        foreach (LeaseChange change in changes)
        {
            _table.Take(change, now, now + _offset, isInherited);
            _unused.Add(change.Id);
        }
    }

    /// <summary>Notes that leases have lost a key.</summary>
    public void Detach(IReadOnlyCollection<long> leases)
    {
        foreach (long id in leases)
            _unused.Add(id);
    }

    /// <summary>Notes that the format with the cluster's clock is active.</summary>
    public void UseClock()
    {
        if (!_table.HasClock)
            _table.UseClock();
    }

    public void Pass()
    {
        if (!Polls)
            _wallClocks.Clear();
        _pollPassesLeft = Math.Max(0, _pollPassesLeft - 1);
        _awaitsQuorum &= _pollPassesLeft > 0;
    }

    /// <summary>Records a member's wall clock, and counts the downtime that a quorum now agrees on.</summary>
    public void AddWallClock(NodeId member, long wallMillis, long askedAt, NodeId[] voters)
    {
        _wallClocks.Add(member, wallMillis, askedAt, _time.Now().Total, voters);
        _awaitsQuorum &= !_wallClocks.HasQuorum;
        _pollPassesLeft = _wallClocks.IsDecided ? 0 : _pollPassesLeft;
        long more = _wallClocks.Downtime - _downtime;
        if (more < DowntimeMillisMin)
            return;
        _downtime += more;
        // Advance the clock by the downtime only if this term has logged no deadlines, because those would be shortened too. Otherwise shorten only
        // the inherited deadlines, and log them again.
        if (!_hasLoggedClock)
            (_offset, _tickedAt) = (_offset + new ClockTime(0, more), _tickedAt - more);
        foreach (LeaseEntry entry in _table.Entries.Where(static entry => entry is { CountsDowntime: true, HasInheritedDeadline: true }))
        {
            entry.Shorten(entry.Deadline - more);
            entry.IsStale |= _hasLoggedClock;
            _table.Schedule(entry);
        }
    }

    /// <summary>Starts another sweep if keys are overdue, as after a pause of this process. A store that cannot write starts none.</summary>
    public void BeginSweep()
    {
        long now = _time.Now().Total;
        if (IsSwept && !_hasLoggingFailed && (_logging?.Expiring.Count > 0 || _table.HasExpiringKeysDue(now)))
            (IsSwept, _sweepUntil) = (false, now);
    }

    /// <summary>Returns true once, when <see cref="IsSwept"/> becomes true.</summary>
    public bool CompleteSweep()
    {
        if (IsSwept || _pollPassesLeft > 0 || _logging is not null)
            return false;
        _sweepUntil ??= _time.Now().Total;
        return IsSwept = !_table.HasExpiringKeysDue(_sweepUntil.Value);
    }

    /// <summary>Whether a request must wait, because its lease may be about to expire. A renewal must not revive keys after downtime.</summary>
    public bool MustWait(long id) => id == ExpiryLeaseIds.First
        ? !IsSwept
        : _table.Find(id) is { } entry && (entry.IsExpiring || (!IsSwept && entry is { CountsDowntime: true, HasInheritedDeadline: true }));

    /// <summary>Renews a lease. Returns false if the renewal needs a log entry; the call is then part of a later batch.</summary>
    public bool TryRenew(LeaseCall call)
    {
        if (_table.Find(call.Id) is not { } entry)
            return true;
        entry.Renew(_time.Now().For(entry.Id));
        if (entry.Recorded == LeaseEntry.Held ? MayHold(entry) : entry.Deadline <= entry.Recorded)
            return true;
        _unlogged.Add(call);
        return false;
    }

    public LeaseAnswer Describe(long id) => _table.Find(id) is { } entry
        ? new LeaseAnswer(LeaseVerdict.Lives, entry.TimeToLive, Math.Max(0, entry.Deadline - _time.Now().For(id)))
        : new LeaseAnswer(LeaseVerdict.NotFound, 0, 0);

    /// <summary>
    /// Schedules logging of the clock, and of a deadline for each lease that has none in the log, because this member is about to stop.
    /// </summary>
    public void Stop()
    {
        if (_isStopping)
            return;
        (_isStopping, _tickedAt) = (true, _time.Now().Total - TickMillis);
        foreach (LeaseEntry entry in _table.Entries.Where(static entry => entry.Recorded == LeaseEntry.Held))
        {
            entry.IsStale = true;
            _table.Schedule(entry);
        }
    }

    /// <summary>Ends the term. Returns the renewals that were not logged, and the leases whose deadlines the log may lack.</summary>
    public (List<LeaseCall> Unlogged, LeaseEntry[] Held) End() =>
        (_unlogged, [.. _table.Entries.Where(entry => entry.Recorded == LeaseEntry.Held || entry.IsStale || _isStopping)]);

    /// <summary>Applies the previous leader's remaining times, as of a local time. They are final unless this leader has renewed the lease.</summary>
    public void TakeOver(List<LeaseReading> readings, ClockTime at)
    {
        foreach (LeaseReading reading in readings)
        {
            if (_table.Find(reading.Id) is { IsInherited: true } entry && entry.Grant == reading.Grant)
            {
                entry.Shorten(at.For(entry.Id) + reading.Remaining);
                _table.Schedule(entry);
            }
        }
    }

    /// <summary>Collects the next log entry. <see cref="Complete"/> must follow before the next call.</summary>
    public LeaseBatch Collect(int readingsMax)
    {
        ClockTime now = _time.Now();
        LeaseBatch batch = new();
        while (batch.Calls.Count < _unlogged.Count && batch.Readings.Count < readingsMax)
        {
            LeaseCall call = _unlogged[batch.Calls.Count];
            batch.Calls.Add(call);
            if (_table.Find(call.Id) is { } entry && !batch.Recorded.ContainsKey(entry))
                Record(batch, entry, now.For(entry.Id), holds: MayHold(entry) && (entry.IsRenewedOften || !_table.HasClock));
        }
        _unlogged.RemoveRange(0, batch.Calls.Count);
        while (batch.Readings.Count < readingsMax && batch.Expiring.Count < ExpiriesMax && _table.TakeDue(now) is { } due)
        {
            if (!batch.Recorded.ContainsKey(due))
                CollectDue(batch, due, now.For(due.Id));
        }
        if (_table.HasClock && (batch.Readings.Count > 0 || IsTickDue(now)))
        {
            batch.Clock = new ClockReading(now + _offset, _wallClocks.TakeReadings(now.Total));
            (_hasLoggedClock, _tickedAt) = (true, now.Total);
            // Remove unused leases along with a clock reading. The clock is logged regularly as long as any lease of expiring keys exists.
            while (batch.Readings.Count + batch.Unused.Count < readingsMax && _unused.TakeIdle(now.Total) is { } idle)
                batch.Unused.Add(new LeaseReading(idle.Id, idle.Grant, LeaseReading.Unused));
        }
        _logging = batch;
        return batch;
    }

    /// <summary>
    /// Handles the result of a batch. A batch that is not confirmed may still be applied, so its leases are retried at a later pass.
    /// </summary>
    public void Complete(LeaseBatch batch, bool isApplied)
    {
        ClockTime now = _time.Now();
        (_logging, _hasLoggingFailed) = (null, !isApplied);
        // If the log write failed, stop delaying requests: a store that cannot write must still serve reads.
        IsSwept |= !isApplied;
        if (!isApplied)
            batch.Unused.ForEach(reading => _unused.Add(reading.Id));
        foreach (LeaseEntry entry in batch.Expiring.Where(entry => _table.Find(entry.Id) == entry))
            _table.Schedule(entry, notBefore: now.For(entry.Id) + LeaseTime.PassMillis);
        foreach ((LeaseEntry entry, long recorded) in batch.Recorded)
        {
            if (_table.Find(entry.Id) != entry)
                continue;
            if (isApplied)
                _table.SetRecorded(entry, recorded);
            entry.IsStale |= !isApplied || (_isStopping && recorded == LeaseEntry.Held);
            _table.Schedule(entry, notBefore: isApplied ? long.MinValue : now.For(entry.Id) + LeaseTime.PassMillis);
        }
    }

    // Whether a lease may be renewed without a logged deadline. A lease of expiring keys may not, because downtime is subtracted from its deadline.
    private bool MayHold(LeaseEntry entry) => !_isStopping && !(entry.CountsDowntime && _table.HasClock);

    private bool IsTickDue(ClockTime now) =>
        _table is { HasClock: true, WithDeadline: > 0 } && (now.Total - _tickedAt >= TickMillis || _wallClocks.HasUnloggedChange);

    private void CollectDue(LeaseBatch batch, LeaseEntry entry, long now)
    {
        if (entry.Deadline > now)
        {
            if (entry.Due(_table.HasClock) <= now)
                Record(batch, entry, now, holds: false);
            else
                _table.Schedule(entry);
        }
        else if (_time.MayExpire || entry.CountsDowntime)
        {
            entry.IsExpiring = true;
            batch.Expiring.Add(entry);
            batch.Readings.Add(new LeaseReading(entry.Id, entry.Grant, 0));
        }
        else
        {
            _table.Schedule(entry, notBefore: now + LeaseTime.PassMillis);
        }
    }

    private void Record(LeaseBatch batch, LeaseEntry entry, long now, bool holds)
    {
        long deadline = Math.Max(now + 1, entry.Deadline + (_table.HasClock && !entry.IsInherited ? entry.Slack : 0));
        long recorded = holds ? LeaseEntry.Held : deadline;
        batch.Readings.Add(new LeaseReading(entry.Id, entry.Grant, holds ? LeaseReading.Held : deadline - now));
        batch.Recorded.Add(entry, recorded);
        entry.MarkRecorded(now);
        // Until the write is confirmed, the log may have the old or the new deadline, so assume the earlier one.
        _table.SetRecorded(entry, Math.Min(entry.Recorded, recorded));
    }
}
