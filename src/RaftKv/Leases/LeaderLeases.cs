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
    private const long ClockLogIntervalMillis = 5000;

    // The most leases that one log entry expires. Their keys are deleted in one batch, which delays later commands.
    private const int ExpiriesMax = 1000;

    // How many passes a new leader waits for the wall clocks of voters that do not respond.
    private const int PollTicksMax = 3;

    // A shorter downtime is ignored, because rounding and latency can cause it.
    private const long DowntimeMillisMin = 50;

    private readonly LeaseTime _time;
    private readonly LeaseTable _table = new();
    private readonly UnusedLeases _unused;
    private readonly WallClocks _wallClocks;
    private readonly List<LeaseCall> _unloggedRenewals = [];

    // The cluster's clock minus the local time. It is fixed once this term has logged the clock.
    private ClockTime _offset;
    private bool _hasLoggedClock;
    private long _clockLoggedAt;

    private long _downtime;
    private int _pollTicksLeft;
    private bool _awaitsQuorum;
    private long? _sweepUntil;
    private LeaseBatch? _batchInFlight;
    private bool _hasLoggingFailed;
    private bool _isStopping;

    /// <param name="time">The local time.</param>
    /// <param name="leases">The stored leases.</param>
    /// <param name="lastReading">The last replicated reading of the clock.</param>
    /// <param name="offset">The cluster's clock minus the local time.</param>
    /// <param name="hasClock">Whether the format with the cluster's clock is active.</param>
    public LeaderLeases(LeaseTime time, List<LeaseChange> leases, ClockReading lastReading, ClockTime offset, bool hasClock)
    {
        (_time, _offset, _clockLoggedAt) = (time, offset, lastReading.Time.Total - offset.Total);
        _wallClocks = new WallClocks(lastReading, offset.Total);
        if (hasClock)
            _table.UseClock();
        _unused = new UnusedLeases(_table);
        Apply(leases, isInherited: true);
        _awaitsQuorum = leases.Exists(static lease => ExpiryLeaseIds.Contains(lease.Id) && lease.Record?.Deadline is not null);
        (_pollTicksLeft, IsSweepComplete) = _awaitsQuorum ? (PollTicksMax, false) : (0, true);
    }

    /// <summary>Whether the keys that expired before this term or the last sweep are deleted, or deleting them has failed.</summary>
    public bool IsSweepComplete { get; private set; }

    /// <summary>Whether this leader must poll the voters, to send them the cluster's clock and to sample their wall clocks.</summary>
    public bool NeedsPolling => _table is { HasClock: true, Count: > 0 };

    /// <summary>Whether no wall clock has been sampled since polling began.</summary>
    public bool LacksWallClocks => _wallClocks.Count == 0;

    public ClockTime Clock => _time.Now() + _offset;

    /// <summary>
    /// Whether there is something to log. A term's first entry waits until a quorum has reported its wall clocks, because the entry overwrites the
    /// stored readings from which downtime is computed.
    /// </summary>
    public bool HasWork => !_awaitsQuorum && _time.Now() is var now && (_unloggedRenewals.Count > 0 || _table.IsDue(now) || IsClockLogDue(now));

    public void Apply(IReadOnlyList<LeaseChange> changes, bool isInherited = false)
    {
        ClockTime now = _time.Now();
        foreach (LeaseChange change in changes)
        {
            _table.Apply(change, now, now + _offset, isInherited);
            _unused.Add(change.Id);
        }
    }

    /// <summary>Notes that leases have lost a key.</summary>
    public void OnKeysDetached(IReadOnlyCollection<long> leases)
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

    public void Tick()
    {
        if (!NeedsPolling)
            _wallClocks.Clear();
        _pollTicksLeft = Math.Max(0, _pollTicksLeft - 1);
        _awaitsQuorum &= _pollTicksLeft > 0;
    }

    /// <summary>Records a member's wall clock, and counts the downtime that a quorum now agrees on.</summary>
    public void AddWallClock(NodeId member, long wallMillis, long requestedAt, NodeId[] voters)
    {
        _wallClocks.Add(member, wallMillis, requestedAt, _time.Now().Total, voters);
        _awaitsQuorum &= !_wallClocks.HasQuorum;
        _pollTicksLeft = _wallClocks.IsDecided ? 0 : _pollTicksLeft;
        long extraDowntime = _wallClocks.Downtime - _downtime;
        if (extraDowntime < DowntimeMillisMin)
            return;
        _downtime += extraDowntime;
        // Advance the clock by the downtime only if this term has logged no deadlines, because those would be shortened too. Otherwise shorten only
        // the inherited deadlines, and log them again.
        if (!_hasLoggedClock)
            (_offset, _clockLoggedAt) = (_offset + new ClockTime(0, extraDowntime), _clockLoggedAt - extraDowntime);
        foreach (LeaseEntry entry in _table.Entries.Where(static entry => entry is { CountsDowntime: true, HasInheritedDeadline: true }))
        {
            entry.Shorten(entry.Deadline - extraDowntime);
            entry.NeedsLogging |= _hasLoggedClock;
            _table.Schedule(entry);
        }
    }

    /// <summary>Starts another sweep if keys are overdue, as after a pause of this process. A store that cannot write starts none.</summary>
    public void BeginSweep()
    {
        long now = _time.Now().Total;
        if (IsSweepComplete && !_hasLoggingFailed && (_batchInFlight?.Expiring.Count > 0 || _table.HasExpiringKeysDue(now)))
            (IsSweepComplete, _sweepUntil) = (false, now);
    }

    /// <summary>Returns true once, when <see cref="IsSweepComplete"/> becomes true.</summary>
    public bool CompleteSweep()
    {
        if (IsSweepComplete || _pollTicksLeft > 0 || _batchInFlight is not null)
            return false;
        _sweepUntil ??= _time.Now().Total;
        return IsSweepComplete = !_table.HasExpiringKeysDue(_sweepUntil.Value);
    }

    /// <summary>Whether a request must wait, because its lease may be about to expire. A renewal must not revive keys after downtime.</summary>
    public bool MustWait(long id) => id == ExpiryLeaseIds.First
        ? !IsSweepComplete
        : _table.Find(id) is { } entry && (entry.IsExpiring || (!IsSweepComplete && entry is { CountsDowntime: true, HasInheritedDeadline: true }));

    /// <summary>Renews a lease. Returns false if the renewal needs a log entry; the call is then part of a later batch.</summary>
    public bool TryRenew(LeaseCall call)
    {
        if (_table.Find(call.Id) is not { } entry)
            return true;
        entry.Renew(_time.Now().ForLease(entry.Id));
        if (entry.LoggedDeadline == LeaseEntry.NoDeadline ? CanRenewUnlogged(entry) : entry.Deadline <= entry.LoggedDeadline)
            return true;
        _unloggedRenewals.Add(call);
        return false;
    }

    public LeaderLeaseResponse Describe(long id) => _table.Find(id) is { } entry
        ? new LeaderLeaseResponse(LeaseOutcome.Alive, entry.TimeToLive, Math.Max(0, entry.Deadline - _time.Now().ForLease(id)))
        : new LeaderLeaseResponse(LeaseOutcome.NotFound, 0, 0);

    /// <summary>
    /// Schedules logging of the clock, and of a deadline for each lease that has none in the log, because this member is about to stop.
    /// </summary>
    public void Stop()
    {
        if (_isStopping)
            return;
        (_isStopping, _clockLoggedAt) = (true, _time.Now().Total - ClockLogIntervalMillis);
        foreach (LeaseEntry entry in _table.Entries.Where(static entry => entry.LoggedDeadline == LeaseEntry.NoDeadline))
        {
            entry.NeedsLogging = true;
            _table.Schedule(entry);
        }
    }

    /// <summary>Ends the term. Returns the renewals that were not logged, and the leases whose deadlines the log may lack.</summary>
    public (List<LeaseCall> Unlogged, LeaseEntry[] Held) EndTerm() =>
        (_unloggedRenewals, [.. _table.Entries.Where(entry => entry.LoggedDeadline == LeaseEntry.NoDeadline || entry.NeedsLogging || _isStopping)]);

    /// <summary>Applies the previous leader's remaining times, as of a local time. They are final unless this leader has renewed the lease.</summary>
    public void ApplyHandover(List<LeaseReading> readings, ClockTime receivedAt)
    {
        foreach (LeaseReading reading in readings)
        {
            if (_table.Find(reading.Id) is { IsInherited: true } entry && entry.GrantIndex == reading.GrantIndex)
            {
                entry.Shorten(receivedAt.ForLease(entry.Id) + reading.Remaining);
                _table.Schedule(entry);
            }
        }
    }

    /// <summary>Collects the next log entry. <see cref="Complete"/> must follow before the next call.</summary>
    public LeaseBatch CollectBatch(int readingsMax)
    {
        ClockTime now = _time.Now();
        LeaseBatch batch = new();
        while (batch.Calls.Count < _unloggedRenewals.Count && batch.Readings.Count < readingsMax)
        {
            LeaseCall call = _unloggedRenewals[batch.Calls.Count];
            batch.Calls.Add(call);
            if (_table.Find(call.Id) is { } entry && !batch.LoggedDeadlines.ContainsKey(entry))
                Record(batch, entry, now.ForLease(entry.Id), omitsDeadline: CanRenewUnlogged(entry) && (entry.IsRenewedOften || !_table.HasClock));
        }
        _unloggedRenewals.RemoveRange(0, batch.Calls.Count);
        while (batch.Readings.Count < readingsMax && batch.Expiring.Count < ExpiriesMax && _table.TakeDue(now) is { } due)
        {
            if (!batch.LoggedDeadlines.ContainsKey(due))
                CollectDue(batch, due, now.ForLease(due.Id));
        }
        if (_table.HasClock && (batch.Readings.Count > 0 || IsClockLogDue(now)))
        {
            batch.Clock = new ClockReading(now + _offset, _wallClocks.TakeReadings(now.Total));
            (_hasLoggedClock, _clockLoggedAt) = (true, now.Total);
            // Remove unused leases along with a clock reading. The clock is logged regularly as long as any lease of expiring keys exists.
            while (batch.Readings.Count + batch.Unused.Count < readingsMax && _unused.TakeIdle(now.Total) is { } idle)
                batch.Unused.Add(new LeaseReading(idle.Id, idle.GrantIndex, LeaseReading.Unused));
        }
        _batchInFlight = batch;
        return batch;
    }

    /// <summary>
    /// Handles the result of a batch. A batch that is not confirmed may still be applied, so its leases are retried at a later pass.
    /// </summary>
    public void Complete(LeaseBatch batch, bool isApplied)
    {
        ClockTime now = _time.Now();
        (_batchInFlight, _hasLoggingFailed) = (null, !isApplied);
        // If the log write failed, stop delaying requests: a store that cannot write must still serve reads.
        IsSweepComplete |= !isApplied;
        if (!isApplied)
            batch.Unused.ForEach(reading => _unused.Add(reading.Id));
        foreach (LeaseEntry entry in batch.Expiring.Where(entry => _table.Find(entry.Id) == entry))
            _table.Schedule(entry, notBefore: now.ForLease(entry.Id) + LeaseTime.TickMillis);
        foreach ((LeaseEntry entry, long loggedDeadline) in batch.LoggedDeadlines)
        {
            if (_table.Find(entry.Id) != entry)
                continue;
            if (isApplied)
                _table.SetLoggedDeadline(entry, loggedDeadline);
            entry.NeedsLogging |= !isApplied || (_isStopping && loggedDeadline == LeaseEntry.NoDeadline);
            _table.Schedule(entry, notBefore: isApplied ? long.MinValue : now.ForLease(entry.Id) + LeaseTime.TickMillis);
        }
    }

    // Whether a lease may be renewed without a logged deadline. A lease of expiring keys may not, because downtime is subtracted from its deadline.
    private bool CanRenewUnlogged(LeaseEntry entry) => !_isStopping && !(entry.CountsDowntime && _table.HasClock);

    private bool IsClockLogDue(ClockTime now) =>
        _table is { HasClock: true, LoggedDeadlineCount: > 0 }
            && (now.Total - _clockLoggedAt >= ClockLogIntervalMillis || _wallClocks.HasUnloggedChange);

    private void CollectDue(LeaseBatch batch, LeaseEntry entry, long now)
    {
        if (entry.Deadline > now)
        {
            if (entry.NextActionAt(_table.HasClock) <= now)
                Record(batch, entry, now, omitsDeadline: false);
            else
                _table.Schedule(entry);
        }
        else if (_time.MayExpire || entry.CountsDowntime)
        {
            entry.IsExpiring = true;
            batch.Expiring.Add(entry);
            batch.Readings.Add(new LeaseReading(entry.Id, entry.GrantIndex, 0));
        }
        else
        {
            _table.Schedule(entry, notBefore: now + LeaseTime.TickMillis);
        }
    }

    private void Record(LeaseBatch batch, LeaseEntry entry, long now, bool omitsDeadline)
    {
        long deadline = Math.Max(now + 1, entry.Deadline + (_table.HasClock && !entry.IsInherited ? entry.SlackMillis : 0));
        long loggedDeadline = omitsDeadline ? LeaseEntry.NoDeadline : deadline;
        batch.Readings.Add(new LeaseReading(entry.Id, entry.GrantIndex, omitsDeadline ? LeaseReading.NoDeadline : deadline - now));
        batch.LoggedDeadlines.Add(entry, loggedDeadline);
        entry.MarkLogged(now);
        // Until the write is confirmed, the log may have the old or the new deadline, so assume the earlier one.
        _table.SetLoggedDeadline(entry, Math.Min(entry.LoggedDeadline, loggedDeadline));
    }
}
