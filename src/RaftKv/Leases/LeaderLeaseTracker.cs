using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// The leases and the cluster's clock during one leader's term. It decides what goes into the log; <see cref="LeaseManager"/> does the I/O. Not
/// thread-safe: the lease manager's lock guards it.
/// </summary>
internal sealed class LeaderLeaseTracker
{
    // How often the clock is logged while a deadline depends on it. A crash of all members loses at most this much running time.
    private const long ClockLogIntervalMillis = 5000;

    // The most leases that one log entry expires. LeaseLogBatch.LimitDeletedKeys also limits their keys.
    private const int ExpiriesPerEntryMax = 1000;

    // How many passes a new leader waits for the wall clocks of voters that do not respond.
    private const int WallClockWaitTicksMax = 3;

    // A shorter downtime is ignored, because rounding and latency can cause it.
    private const long DowntimeMillisMin = 50;

    private readonly LocalLeaseClock _localClock;
    private readonly LeaderLeaseTable _table = new();
    private readonly UnusedLeaseTracker _unusedLeases;
    private readonly VoterWallClockTracker _wallClocks;
    private readonly List<LeaseCall> _unloggedRenewals = [];

    // The cluster's clock minus the local time. It is fixed once this term has logged the clock.
    private ClusterTime _clusterClockOffset;
    private bool _hasLoggedClock;
    private long _clockLoggedAt;

    private long _downtimeMillis;
    private int _wallClockWaitTicksLeft;
    private bool _isAwaitingQuorumWallClocks;
    private long? _sweepCutoffTime;
    private LeaseLogBatch? _batchInFlight;
    private bool _hasLastProposalFailed;
    private bool _isStopping;

    /// <param name="localClock">The local time.</param>
    /// <param name="leases">The stored leases.</param>
    /// <param name="lastReading">The last replicated reading of the clock.</param>
    /// <param name="clusterClockOffset">The cluster's clock minus the local time.</param>
    /// <param name="hasClusterClock">Whether the format with the cluster's clock is active.</param>
    public LeaderLeaseTracker(
        LocalLeaseClock localClock, List<LeaseChange> leases, ClusterClockReading lastReading, ClusterTime clusterClockOffset, bool hasClusterClock)
    {
        (_localClock, _clusterClockOffset, _clockLoggedAt) =
            (localClock, clusterClockOffset, lastReading.Time.MillisIncludingDowntime - clusterClockOffset.MillisIncludingDowntime);
        _wallClocks = new VoterWallClockTracker(lastReading, clusterClockOffset.MillisIncludingDowntime);
        if (hasClusterClock)
            _table.EnableClusterClock();
        _unusedLeases = new UnusedLeaseTracker(_table);
        ApplyLeaseChanges(leases, isInherited: true);
        _isAwaitingQuorumWallClocks = leases.Exists(
            static lease => TtlLeaseIdRange.Contains(lease.Id) && lease.Record?.DeadlineClusterMillis is not null);
        (_wallClockWaitTicksLeft, IsExpiredKeySweepComplete) = _isAwaitingQuorumWallClocks ? (WallClockWaitTicksMax, false) : (0, true);
    }

    /// <summary>Whether the keys that expired before this term or the last sweep are deleted, or deleting them has failed.</summary>
    public bool IsExpiredKeySweepComplete { get; private set; }

    /// <summary>Whether this leader must poll the voters, to send them the cluster's clock and to sample their wall clocks.</summary>
    public bool NeedsWallClockPolling => _table is { HasClusterClock: true, Count: > 0 };

    /// <summary>Whether no wall clock has been sampled since polling began.</summary>
    public bool HasNoWallClockSamples => _wallClocks.SampleCount == 0;

    public ClusterTime ClusterTime => _localClock.Now() + _clusterClockOffset;

    /// <summary>
    /// Whether there is something to log. A term's first entry waits until a quorum has reported its wall clocks, because the entry overwrites the
    /// stored readings from which downtime is computed.
    /// </summary>
    public bool HasChangesToLog =>
        !_isAwaitingQuorumWallClocks && _localClock.Now() is var now
            && (_unloggedRenewals.Count > 0 || _table.HasDueLease(now) || IsClockLogDue(now));

    public void ApplyLeaseChanges(IReadOnlyList<LeaseChange> changes, bool isInherited = false)
    {
        ClusterTime now = _localClock.Now();
        foreach (LeaseChange change in changes)
        {
            _table.Apply(change, now, now + _clusterClockOffset, isInherited);
            _unusedLeases.AddCandidate(change.Id);
        }
    }

    /// <summary>Notes that leases have lost a key, at or before a revision.</summary>
    public void OnKeysDetached(IReadOnlyCollection<long> leaseIds, long revision)
    {
        foreach (long leaseId in leaseIds)
        {
            _unusedLeases.AddCandidate(leaseId);
            _table.Find(leaseId)?.KeyDetachedRevision = revision;
        }
    }

    /// <summary>Notes that any of the leases may have lost a key up to a revision, because the store does not record when.</summary>
    public void AssumeKeysDetachedUpTo(long revision)
    {
        foreach (LeaderLeaseEntry entry in _table.Entries)
            entry.KeyDetachedRevision = revision;
    }

    /// <summary>Notes that the format with the cluster's clock is active.</summary>
    public void EnableClusterClock()
    {
        if (!_table.HasClusterClock)
            _table.EnableClusterClock();
    }

    public void Tick()
    {
        if (!NeedsWallClockPolling)
            _wallClocks.ClearSamples();
        _wallClockWaitTicksLeft = Math.Max(0, _wallClockWaitTicksLeft - 1);
        _isAwaitingQuorumWallClocks &= _wallClockWaitTicksLeft > 0;
    }

    /// <summary>Records a member's wall clock, and counts the downtime that a quorum now agrees on.</summary>
    public void AddWallClockSample(NodeId member, long wallMillis, long requestedAt, NodeId[] voters)
    {
        _wallClocks.AddSample(member, wallMillis, requestedAt, _localClock.Now().MillisIncludingDowntime, voters);
        _isAwaitingQuorumWallClocks &= !_wallClocks.HasQuorumResponded;
        _wallClockWaitTicksLeft = _wallClocks.IsDowntimeFinal ? 0 : _wallClockWaitTicksLeft;
        long extraDowntimeMillis = _wallClocks.DowntimeMillis - _downtimeMillis;
        if (extraDowntimeMillis < DowntimeMillisMin)
            return;
        _downtimeMillis += extraDowntimeMillis;
        // Advance the clock by the downtime only if this term has logged no deadlines, because those would be shortened too. Otherwise shorten only
        // the inherited deadlines, and log them again.
        if (!_hasLoggedClock)
            (_clusterClockOffset, _clockLoggedAt) =
                (_clusterClockOffset + new ClusterTime(0, extraDowntimeMillis), _clockLoggedAt - extraDowntimeMillis);
        foreach (LeaderLeaseEntry entry in _table.Entries.Where(static entry => entry is { ExpiresDuringDowntime: true, HasInheritedDeadline: true }))
        {
            if (!entry.IsDeadlineHandedOver)
                entry.ShortenDeadline(entry.DeadlineLocalMillis - extraDowntimeMillis);
            entry.MustLogDeadline |= _hasLoggedClock;
            _table.Schedule(entry);
        }
    }

    /// <summary>Starts another sweep if keys are overdue, as after a pause of this process. A store that cannot write starts none.</summary>
    public void BeginExpiredKeySweep()
    {
        long now = _localClock.Now().MillisIncludingDowntime;
        if (IsExpiredKeySweepComplete && !_hasLastProposalFailed && (_batchInFlight?.ExpiringLeases.Count > 0 || _table.HasExpiringKeysDue(now)))
            (IsExpiredKeySweepComplete, _sweepCutoffTime) = (false, now);
    }

    /// <summary>Returns true once, when <see cref="IsExpiredKeySweepComplete"/> becomes true.</summary>
    public bool TryCompleteExpiredKeySweep()
    {
        if (IsExpiredKeySweepComplete || _wallClockWaitTicksLeft > 0 || _batchInFlight is not null)
            return false;
        _sweepCutoffTime ??= _localClock.Now().MillisIncludingDowntime;
        return IsExpiredKeySweepComplete = !_table.HasExpiringKeysDue(_sweepCutoffTime.Value);
    }

    /// <summary>Whether a request must wait, because its lease may be about to expire. A renewal must not revive keys after downtime.</summary>
    public bool MustDeferRequest(LeaseCall call)
    {
        if (call.LeaseId == TtlLeaseIdRange.FirstId)
            return !IsExpiredKeySweepComplete;
        if (_table.Find(call.LeaseId) is not { } entry)
            return false;
        bool mayBeOverdue = entry.DeadlineLocalMillis <= _localClock.Now().MillisIncludingDowntime
            || (entry.HasInheritedDeadline && _wallClockWaitTicksLeft > 0);
        return entry.IsExpiryProposed
            || (!IsExpiredKeySweepComplete && entry.ExpiresDuringDowntime && mayBeOverdue && (entry.HasInheritedDeadline || !call.IsKeepAlive));
    }

    /// <summary>Renews a lease. Returns false if the renewal needs a log entry; the call is then part of a later batch.</summary>
    public bool TryRenewWithoutLogEntry(LeaseCall call)
    {
        if (_table.Find(call.LeaseId) is not { } entry)
            return true;
        entry.Renew(_localClock.Now().MillisOnClockOfLease(entry.Id));
        if (entry.LoggedDeadlineLocalMillis == LeaderLeaseEntry.NoDeadline
            ? CanRenewUnlogged(entry)
            : entry.DeadlineLocalMillis <= entry.LoggedDeadlineLocalMillis)
            return true;
        _unloggedRenewals.Add(call);
        return false;
    }

    public LeaderLeaseEntry? FindLease(long leaseId) => _table.Find(leaseId);

    public LeaderLeaseResponse CreateResponse(long leaseId) => _table.Find(leaseId) is { } entry
        ? new LeaderLeaseResponse(
            LeaseRequestOutcome.Alive, entry.TimeToLiveMillis,
            Math.Max(0, entry.DeadlineLocalMillis - _localClock.Now().MillisOnClockOfLease(leaseId)))
        {
            KeyDetachedRevision = entry.KeyDetachedRevision,
        }
        : new LeaderLeaseResponse(LeaseRequestOutcome.NotFound, 0, 0);

    /// <summary>
    /// Schedules logging of the clock, and of a deadline for each lease that has none in the log, because this member is about to stop.
    /// </summary>
    public void PrepareStop()
    {
        if (_isStopping)
            return;
        (_isStopping, _clockLoggedAt) = (true, _localClock.Now().MillisIncludingDowntime - ClockLogIntervalMillis);
        foreach (LeaderLeaseEntry entry in _table.Entries.Where(static entry => entry.LoggedDeadlineLocalMillis == LeaderLeaseEntry.NoDeadline))
        {
            entry.MustLogDeadline = true;
            _table.Schedule(entry);
        }
    }

    /// <summary>Ends the term. Returns the renewals that were not logged, and the leases whose deadlines the log may lack.</summary>
    public (List<LeaseCall> Unlogged, LeaderLeaseEntry[] Held) EndTerm() => (
        _unloggedRenewals,
        [.. _table.Entries.Where(entry => entry.LoggedDeadlineLocalMillis == LeaderLeaseEntry.NoDeadline || entry.MustLogDeadline || _isStopping)]);

    /// <summary>Applies the previous leader's remaining times, as of a local time. They are final unless this leader has renewed the lease.</summary>
    public void ApplyHandover(List<LeaseRemainingTime> remainingTimes, ClusterTime receivedAt)
    {
        foreach (LeaseRemainingTime remainingTime in remainingTimes)
        {
            if (_table.Find(remainingTime.LeaseId) is { IsUnrenewedFromEarlierTerm: true } entry && entry.GrantLogIndex == remainingTime.GrantIndex)
            {
                entry.ShortenDeadline(receivedAt.MillisOnClockOfLease(entry.Id) + remainingTime.RemainingMillis);
                entry.IsDeadlineHandedOver = true;
                _table.Schedule(entry);
            }
        }
    }

    /// <summary>Collects the next log entry. <see cref="CompleteLogBatch"/> must follow before the next call.</summary>
    /// <param name="leasesMax">The most leases in the entry.</param>
    /// <param name="awaitedLeaseIds">The leases that requests are waiting for. They come before the others that are due.</param>
    public LeaseLogBatch CollectLogBatch(int leasesMax, IEnumerable<long> awaitedLeaseIds)
    {
        ClusterTime now = _localClock.Now();
        LeaseLogBatch batch = new();
        while (batch.WaitingRenewals.Count < _unloggedRenewals.Count && batch.RemainingTimes.Count < leasesMax)
        {
            LeaseCall call = _unloggedRenewals[batch.WaitingRenewals.Count];
            batch.WaitingRenewals.Add(call);
            if (_table.Find(call.LeaseId) is { } entry && !batch.LoggedDeadlines.ContainsKey(entry))
            {
                AddDeadlineToBatch(batch, entry, now.MillisOnClockOfLease(entry.Id), omitsDeadline: CanRenewUnlogged(entry)
                    && (entry.IsRenewedOften || !_table.HasClusterClock));
            }
        }
        _unloggedRenewals.RemoveRange(0, batch.WaitingRenewals.Count);
        using IEnumerator<LeaderLeaseEntry> awaitedLeases =
            awaitedLeaseIds.Select(leaseId => _table.TakeLeaseIfDue(leaseId, now)).OfType<LeaderLeaseEntry>().GetEnumerator();
        while (batch.RemainingTimes.Count < leasesMax && batch.ExpiringLeases.Count < ExpiriesPerEntryMax
            && (awaitedLeases.MoveNext() ? awaitedLeases.Current : _table.TakeDueLease(now)) is { } dueLease)
        {
            if (!batch.LoggedDeadlines.ContainsKey(dueLease))
                AddDueLeaseToBatch(batch, dueLease, now.MillisOnClockOfLease(dueLease.Id));
        }
        if (_table.HasClusterClock && (batch.RemainingTimes.Count > 0 || IsClockLogDue(now)))
        {
            batch.ClockReading = new ClusterClockReading(now + _clusterClockOffset, _wallClocks.TakeReadings(now.MillisIncludingDowntime));
            (_hasLoggedClock, _clockLoggedAt) = (true, now.MillisIncludingDowntime);
            // Remove unused leases along with a clock reading. The clock is logged regularly as long as any lease of expiring keys exists.
            while (batch.RemainingTimes.Count + batch.UnusedLeaseRemovals.Count < leasesMax
                && _unusedLeases.TakeIdleLease(now.MillisIncludingDowntime) is { } idleLease)
                batch.UnusedLeaseRemovals.Add(new LeaseRemainingTime(idleLease.Id, idleLease.GrantLogIndex, LeaseRemainingTime.UnusedLeaseMarker));
        }
        _batchInFlight = batch;
        return batch;
    }

    /// <summary>
    /// Handles the result of a batch. A batch that is not confirmed may still be applied, so its leases are retried at a later pass.
    /// </summary>
    public void CompleteLogBatch(LeaseLogBatch batch, bool isApplied)
    {
        ClusterTime now = _localClock.Now();
        (_batchInFlight, _hasLastProposalFailed) = (null, !isApplied);
        // If the log write failed, stop delaying requests: a store that cannot write must still serve reads.
        IsExpiredKeySweepComplete |= !isApplied;
        if (!isApplied)
            batch.UnusedLeaseRemovals.ForEach(removal => _unusedLeases.AddCandidate(removal.LeaseId));
        foreach (LeaderLeaseEntry entry in batch.ExpiringLeases.Where(entry => _table.Find(entry.Id) == entry))
            _table.Schedule(entry, notBefore: now.MillisOnClockOfLease(entry.Id) + LocalLeaseClock.TickMillis);
        foreach (LeaderLeaseEntry entry in batch.PostponedLeases.Where(entry => _table.Find(entry.Id) == entry))
            _table.Schedule(entry, notBefore: isApplied ? long.MinValue : now.MillisOnClockOfLease(entry.Id) + LocalLeaseClock.TickMillis);
        foreach ((LeaderLeaseEntry entry, long loggedDeadline) in batch.LoggedDeadlines)
        {
            if (_table.Find(entry.Id) != entry)
                continue;
            if (isApplied)
                _table.SetLoggedDeadline(entry, loggedDeadline);
            entry.MustLogDeadline |= !isApplied || (_isStopping && loggedDeadline == LeaderLeaseEntry.NoDeadline);
            _table.Schedule(entry, notBefore: isApplied ? long.MinValue : now.MillisOnClockOfLease(entry.Id) + LocalLeaseClock.TickMillis);
        }
    }

    // Whether a lease may be renewed without a logged deadline. A lease of expiring keys may not, because downtime is subtracted from its deadline.
    private bool CanRenewUnlogged(LeaderLeaseEntry entry) => !_isStopping && !(entry.ExpiresDuringDowntime && _table.HasClusterClock);

    private bool IsClockLogDue(ClusterTime now) =>
        _table is { HasClusterClock: true, LoggedDeadlineCount: > 0 }
            && (now.MillisIncludingDowntime - _clockLoggedAt >= ClockLogIntervalMillis || _wallClocks.HasUnloggedChange);

    private void AddDueLeaseToBatch(LeaseLogBatch batch, LeaderLeaseEntry entry, long now)
    {
        if (entry.DeadlineLocalMillis > now)
        {
            if (entry.NextLogOrExpiryTime(_table.HasClusterClock) <= now)
                AddDeadlineToBatch(batch, entry, now, omitsDeadline: false);
            else
                _table.Schedule(entry);
        }
        else if (_localClock.MayExpireLeases || entry.ExpiresDuringDowntime)
        {
            entry.IsExpiryProposed = true;
            batch.ExpiringLeases.Add(entry);
            batch.RemainingTimes.Add(new LeaseRemainingTime(entry.Id, entry.GrantLogIndex, 0));
        }
        else
        {
            _table.Schedule(entry, notBefore: now + LocalLeaseClock.TickMillis);
        }
    }

    private void AddDeadlineToBatch(LeaseLogBatch batch, LeaderLeaseEntry entry, long now, bool omitsDeadline)
    {
        long deadline = Math.Max(
            now + 1, entry.DeadlineLocalMillis + (_table.HasClusterClock && !entry.IsUnrenewedFromEarlierTerm ? entry.LoggedDeadlineSlackMillis : 0));
        long loggedDeadline = omitsDeadline ? LeaderLeaseEntry.NoDeadline : deadline;
        batch.RemainingTimes.Add(
            new LeaseRemainingTime(entry.Id, entry.GrantLogIndex, omitsDeadline ? LeaseRemainingTime.NoDeadline : deadline - now));
        batch.LoggedDeadlines.Add(entry, loggedDeadline);
        entry.MarkLogged(now);
        // Until the write is confirmed, the log may have the old or the new deadline, so assume the earlier one.
        _table.SetLoggedDeadline(entry, Math.Min(entry.LoggedDeadlineLocalMillis, loggedDeadline));
    }
}
