using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// Renews and expires leases while this member is the leader, and follows the cluster's clock while it is not. <see cref="LeaderLeaseTracker"/>
/// decides what is logged.
/// </summary>
/// <remarks>
/// The lease manager starts only after an entry of its own term is applied, because it then knows all earlier grants. It acknowledges a renewal after
/// a quorum has confirmed its leadership, so the next leader starts to count later. Its log entries take effect only in its own term. One is in
/// flight at a time, so that they stay in order.
/// </remarks>
internal sealed class LeaseManager
{
    // Leaves room in a command for the clock.
    private const int CommandOverheadBytes = 256;

    // Several, so that a renewal does not wait for the round trip of an earlier renewal.
    private const int ConfirmationsInFlightMax = 6;

    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreReader _reader;
    private readonly int _leasesPerBatchMax;
    private readonly Lock _lock = new();
    private readonly LocalLeaseClock _localClock;
    private readonly ClusterClockEstimator _clockEstimator = new();

    // The term in which this member leads, or null. The leases are null until they are loaded; updates that arrive earlier are buffered.
    private Term? _leadingTerm;
    private LeaderLeaseTracker? _tracker;
    private List<Action<LeaderLeaseTracker>> _bufferedUpdates = [];
    private LeaseDeadlineHandover? _handover;
    private TaskCompletionSource? _stoppedSignal;

    // Requests that wait for the leases to be loaded, or for the result of an expiry.
    private List<LeaseCall> _deferredCalls = [];
    private List<LeaseCall> _callsAwaitingQuorum = [];
    private int _confirmationsInFlight;
    private bool _isProposalInFlight;
    private long _lastKeyDetachedRevision;

    public LeaseManager(IRaftNode node, KeyValueStateMachine machine, StoreReader reader, int requestBytesMax, TimeProvider? customLeaseClock)
    {
        (_node, _machine, _reader) = (node, machine, reader);
        // At most 200 KB, so that other commands do not wait long.
        _leasesPerBatchMax = Math.Clamp((requestBytesMax - CommandOverheadBytes) / LeaseRemainingTime.EncodedBytesMax, 1, 8000);
        _localClock = new LocalLeaseClock(
            customLeaseClock ?? node.Time, customLeaseClock is null ? null : ContinuousClock.Instance, () => node.Leader is not null);
    }

    /// <summary>How many leases this member has expired.</summary>
    public long ExpiredCount { get; private set; }

    /// <summary>A bug that has stopped the lease manager, or null.</summary>
    public Exception? Fault { get; private set; }

    /// <summary>Whether a log entry of the lease manager is in flight.</summary>
    public bool IsProposalInFlight => Volatile.Read(ref _isProposalInFlight);

    /// <summary>The revision that this member has applied.</summary>
    public long AppliedRevision => _machine.RevisionSignal.Revision;

    private bool HasClusterClock => MachineFormat.HasClusterClock(_node.Status.ActiveFormat.Machine);

    private NodeId[] Voters => [.. _node.Status.Raft.Configuration.Voters];

    /// <summary>Accepts a request if this member is the leader.</summary>
    public bool TryAccept(LeaseCall call)
    {
        // Start a new term before accepting the call, because starting a term ends all waiting calls.
        if (HasLeadingTermChanged())
            StartDueWork();
        lock (_lock)
        {
            if (GetTermIfLeader() is not { } term)
                return false;
            if (!call.IsKeepAlive && TtlLeaseIdRange.Contains(call.LeaseId))
                _tracker?.BeginExpiredKeySweep();
            if (_tracker is null || _leadingTerm != term)
                _deferredCalls.Add(call);
            else
                HandleCall(call, _tracker);
        }
        StartDueWork();
        return true;
    }

    /// <summary>Does the periodic work: notices leader changes, polls the clocks and expires leases.</summary>
    public void Tick()
    {
        lock (_lock)
        {
            _localClock.Tick();
            ObserveClusterClock();
            _tracker?.Tick();
            // Calls that have timed out no longer count toward the router's limit, so they must not accumulate here.
            _deferredCalls.RemoveAll(static call => call.HasCallerStoppedWaiting);
        }
        StartDueWork(isTick: true);
    }

    /// <summary>Handles the changes of a batch that the state machine has applied, before its results are returned.</summary>
    public void OnLeasesChanged(IReadOnlyList<LeaseChange> changes)
    {
        lock (_lock)
        {
            ObserveClusterClock();
            if (_tracker is not null)
                _tracker.ApplyLeaseChanges(changes);
            else if (_leadingTerm is not null)
                _bufferedUpdates.Add(tracker => tracker.ApplyLeaseChanges(changes));
        }
    }

    /// <summary>Notes that leases have lost a key. Does nothing before the leases are loaded, because loading checks each lease.</summary>
    public void OnKeysDetached(IReadOnlyCollection<long> leaseIds)
    {
        lock (_lock)
        {
            _lastKeyDetachedRevision = _machine.Store.Revision;
            _tracker?.OnKeysDetached(leaseIds, _lastKeyDetachedRevision);
        }
    }

    /// <summary>Handles a message from another member.</summary>
    public void Receive(NodeId from, LeaseClockMessage message)
    {
        if (message is LeaseClockMessage.WallClockRequest wallClockRequest)
        {
            lock (_lock)
                _clockEstimator.ObserveClusterTime(wallClockRequest.ReadingLogIndex, wallClockRequest.LeaderClusterTime, _localClock.Now());
            _node.SendDatagram(
                from,
                new LeaseClockMessage.WallClockResponse(wallClockRequest.Term, wallClockRequest.RequestedAt, _localClock.WallClockUnixMillis)
                    .Encode());
            return;
        }
        if (HasLeadingTermChanged())
            StartDueWork();
        lock (_lock)
        {
            ClusterTime now = _localClock.Now();
            if (message.Term != _leadingTerm?.Value)
                return;
            if (message is LeaseClockMessage.WallClockResponse wallClockResponse)
                _tracker?.AddWallClockSample(from, wallClockResponse.WallClockMillis, wallClockResponse.RequestedAt, Voters);
            else if (_tracker is not null)
                _tracker.ApplyHandover(((LeaseClockMessage.DeadlineHandover)message).RemainingTimes, now);
            else
                _bufferedUpdates.Add(tracker => tracker.ApplyHandover(((LeaseClockMessage.DeadlineHandover)message).RemainingTimes, now));
        }
        StartDueWork();
    }

    /// <summary>Prepares a stop. Completes when the log or the next leader has the times that only this member knows.</summary>
    public Task StopAsync()
    {
        Task stoppedTask;
        lock (_lock)
        {
            stoppedTask = (_stoppedSignal ??= new TaskCompletionSource()).Task;
            _tracker?.PrepareStop();
        }
        StartDueWork();
        return stoppedTask;
    }

    /// <summary>Whether a quorum confirms the current leader before the request timeout.</summary>
    public async Task<bool> ConfirmLeaderAsync()
    {
        TraceSuppressor.Suppress();
        try
        {
            await _node.ReadBarrierAsync().InPlace();
            return true;
        }
        catch (RaftKvException)
        {
            return false;       // The requests are repeated until their deadline.
        }
    }

    private Term? GetTermIfLeader() => _node.Status.TermIfLeader;

    private bool HasLeadingTermChanged()
    {
        lock (_lock)
            return GetTermIfLeader() != _leadingTerm;
    }

    private ClusterClockRecord ObserveClusterClock()
    {
        ClusterClockRecord record = _machine.Metadata.ClockRecord;
        if (_machine.StoreFile.IsOpen)
            _clockEstimator.ObserveClusterTime(record.ReadingLogIndex, record.Reading.Time, _localClock.Now());
        return record;
    }

    // Starts the work that is due and not yet in flight. It never waits.
    private void StartDueWork(bool isTick = false)
    {
        List<LeaseCall>? abortedCalls = null;
        List<(NodeId To, LeaseClockMessage Message)>? messages = null;
        Term? newTerm = null;
        (bool shouldConfirmLeadership, bool shouldPropose) = (false, false);
        TaskCompletionSource? stoppedSignal;
        lock (_lock)
        {
            Term? leadingTerm = GetTermIfLeader();
            if (leadingTerm != _leadingTerm)
            {
                abortedCalls = EndTerm();
                _leadingTerm = newTerm = leadingTerm;
            }
            if (_handover is { } handover && (isTick || !handover.HasStartedSending))
                messages = ContinueHandover(handover);
            if (_tracker is { } tracker)
            {
                if (HasClusterClock)
                    tracker.EnableClusterClock();
                if (tracker.NeedsWallClockPolling && (isTick || tracker.HasNoWallClockSamples))
                    messages = CreateWallClockRequests(tracker);
                if (tracker.TryCompleteExpiredKeySweep())
                    HandleDeferredCalls(tracker);
                shouldConfirmLeadership = _confirmationsInFlight < ConfirmationsInFlightMax && _callsAwaitingQuorum.Count > 0;
                shouldPropose = !_isProposalInFlight && tracker.HasChangesToLog;
                _confirmationsInFlight += shouldConfirmLeadership ? 1 : 0;
                _isProposalInFlight |= shouldPropose;
            }
            stoppedSignal = !_isProposalInFlight && _handover is null or { IsFirstRoundSent: true } ? _stoppedSignal : null;
        }
        abortedCalls?.ForEach(static call => call.Complete(default));
        messages?.ForEach(outgoing => _node.SendDatagram(outgoing.To, outgoing.Message.Encode()));
        if (newTerm is { } term)
            ObserveFault(LoadLeasesAsync(term));
        if (shouldConfirmLeadership)
            ObserveFault(ConfirmLeaderAndRespondAsync());
        if (shouldPropose)
            ObserveFault(ProposeBatchesAsync());
        stoppedSignal?.TrySetResult();
    }

    private void ObserveFault(Task work) => work.ContinueWith(
        task => Fault = task.Exception!.GetBaseException(),
        default,
        TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
        TaskScheduler.Default);

    // Returns the waiting requests, which must be sent again to the next leader.
    private List<LeaseCall> EndTerm()
    {
        (List<LeaseCall> unloggedRenewals, LeaderLeaseEntry[] leasesToHandOver) = _tracker?.EndTerm() ?? ([], []);
        List<LeaseCall> abortedCalls = [.. _deferredCalls, .. _callsAwaitingQuorum, .. unloggedRenewals];
        _handover = leasesToHandOver.Length > 0 ? new LeaseDeadlineHandover(_leadingTerm!.Value, leasesToHandOver) : null;
        (_tracker, _bufferedUpdates, _deferredCalls, _callsAwaitingQuorum) = (null, [], [], []);
        return abortedCalls;
    }

    private List<(NodeId, LeaseClockMessage)>? ContinueHandover(LeaseDeadlineHandover handover)
    {
        RaftNodeStatus status = _node.Status;
        if (handover.AreAllRoundsSent || status.StopReason is not null || status.Raft.Term.Value > handover.NextTerm)
            _handover = null;
        else if (status.Raft.Term.Value == handover.NextTerm && status.Raft.Leader is var leader && leader != NodeId.None)
            return handover.TakeNextMessages(_localClock.Now()).ConvertAll(message => (leader, message));
        return null;
    }

    private List<(NodeId, LeaseClockMessage)> CreateWallClockRequests(LeaderLeaseTracker tracker)
    {
        (NodeId self, NodeId[] voters, long now) = (_node.Status.NodeId, Voters, _localClock.Now().MillisIncludingDowntime);
        tracker.AddWallClockSample(self, _localClock.WallClockUnixMillis, now, voters);
        LeaseClockMessage wallClockRequest = new LeaseClockMessage.WallClockRequest(
            _leadingTerm!.Value.Value, now, _machine.Metadata.ClockRecord.ReadingLogIndex, tracker.ClusterTime);
        return [.. voters.Where(voter => voter != self).Select(voter => (voter, wallClockRequest))];
    }

    private async Task LoadLeasesAsync(Term term)
    {
        TraceSuppressor.Suppress();
        try
        {
            // The barrier completes only after the leader has committed an entry of its term, so all earlier grants are then visible.
            await _reader.ReadBarrierAsync(CancellationToken.None).InPlace();
            List<LeaseChange> storedLeases = _reader.Read(LeaseRecord.ReadAll);
            lock (_lock)
            {
                if (_leadingTerm != term || _tracker is not null)
                    return;
                ClusterClockRecord lastClockRecord = ObserveClusterClock();
                LeaderLeaseTracker tracker = new(
                    _localClock, storedLeases, lastClockRecord.Reading, _clockEstimator.OffsetFromLocalClock, HasClusterClock);
                _bufferedUpdates.ForEach(apply => apply(tracker));
                // A batch reports its detached keys before it publishes its revision.
                tracker.AssumeKeysDetachedUpTo(Math.Max(AppliedRevision, _lastKeyDetachedRevision));
                (_tracker, _bufferedUpdates) = (tracker, []);
                HandleDeferredCalls(tracker);
            }
        }
        catch (Exception failure) when (failure is RaftKvException or ObjectDisposedException)
        {
            // The next pass tries again, if this member still leads.
            lock (_lock)
                _leadingTerm = _leadingTerm == term && _tracker is null ? null : _leadingTerm;
            return;
        }
        StartDueWork();
    }

    private void HandleDeferredCalls(LeaderLeaseTracker tracker)
    {
        List<LeaseCall> deferredCalls = _deferredCalls;
        _deferredCalls = [];
        foreach (LeaseCall call in deferredCalls)
        {
            if (!call.HasCallerStoppedWaiting)
                HandleCall(call, tracker);
        }
    }

    // A renewal restarts the time to live now, although it is acknowledged only after a quorum has confirmed the leadership.
    private void HandleCall(LeaseCall call, LeaderLeaseTracker tracker)
    {
        if (tracker.MustDeferRequest(call))
            _deferredCalls.Add(call);
        else if (!call.IsKeepAlive || tracker.TryRenewWithoutLogEntry(call))
            _callsAwaitingQuorum.Add(call);
    }

    private async Task ConfirmLeaderAndRespondAsync()
    {
        TraceSuppressor.Suppress();
        while (true)
        {
            List<LeaseCall> calls;
            Term? term;
            lock (_lock)
            {
                (calls, _callsAwaitingQuorum, term) = (_callsAwaitingQuorum, [], _leadingTerm);
                if (calls.Count == 0)
                {
                    _confirmationsInFlight--;
                    return;
                }
            }
            bool isConfirmed = await ConfirmLeaderAsync().InPlace();
            Respond(calls, isConfirmed ? term : null);
        }
    }

    // A read barrier also succeeds under another leader, so it confirms the calls only if this member still leads in the same term.
    private void Respond(List<LeaseCall> calls, Term? confirmedTerm)
    {
        LeaderLeaseResponse[] responses = new LeaderLeaseResponse[calls.Count];
        LeaderLeaseEntry?[] leases = new LeaderLeaseEntry?[calls.Count];
        lock (_lock)
        {
            LeaderLeaseTracker? tracker = confirmedTerm is not null && confirmedTerm == _leadingTerm && confirmedTerm == GetTermIfLeader()
                ? _tracker
                : null;
            for (int i = 0; i < responses.Length && tracker is not null; i++)
            {
                responses[i] = tracker.CreateResponse(calls[i].LeaseId);
                leases[i] = tracker.FindLease(calls[i].LeaseId);
            }
        }
        for (int i = 0; i < responses.Length; i++)
            calls[i].Complete(responses[i].Outcome == LeaseRequestOutcome.Alive ? CheckKey(calls[i], leases[i]!, responses[i]) : responses[i]);
    }

    // The holder's member may lag for any time, so only the leader can tell. Its state has every write that was acknowledged before the request.
    private LeaderLeaseResponse CheckKey(LeaseCall call, LeaderLeaseEntry lease, LeaderLeaseResponse response)
    {
        if (call.Keys.Count == 0)
            return response with { Outcome = LeaseRequestOutcome.AliveWithoutKeyCheck };
        try
        {
            bool hasKey = response.KeyDetachedRevision <= call.Keys.FirstRevision || GetKeyRevisions().Contain(call.Keys);
            return response with { Outcome = hasKey ? LeaseRequestOutcome.Alive : LeaseRequestOutcome.KeyGone, KeyDetachedRevision = 0 };
        }
        catch (RaftKvException)
        {
            return default;     // This member cannot read its state, so the request is sent again.
        }

        LeaseKeyRevisions GetKeyRevisions()
        {
            if (lease.KeyRevisions is { } known && known.AreCurrentFor(call.Keys, response.KeyDetachedRevision))
                return known;
            LeaseKeyRevisions revisions = _reader.Read(view => new LeaseKeyRevisions(view, call.LeaseId));
            lease.KeyRevisions = revisions.IsReusable ? revisions : null;
            return revisions;
        }
    }

    private async Task ProposeBatchesAsync()
    {
        while (TryCollectNextBatch() is (var term, var tracker, var batch))
        {
            bool isApplied = await TryProposeBatchAsync(term, batch).InPlace();
            lock (_lock)
            {
                ExpiredCount += isApplied ? batch.ExpiringLeases.Count : 0;
                if (tracker == _tracker)
                {
                    tracker.CompleteLogBatch(batch, isApplied);
                    HandleDeferredCalls(tracker);
                }
            }
            Respond(batch.WaitingRenewals, isApplied ? term : null);
            StartDueWork();
        }
        StartDueWork();
    }

    private (Term, LeaderLeaseTracker, LeaseLogBatch)? TryCollectNextBatch()
    {
        lock (_lock)
        {
            _isProposalInFlight = _tracker is { HasChangesToLog: true };
            IEnumerable<long> awaitedLeaseIds = _deferredCalls.Select(static call => call.LeaseId);
            return _isProposalInFlight ? (_leadingTerm!.Value, _tracker!, _tracker!.CollectLogBatch(_leasesPerBatchMax, awaitedLeaseIds)) : null;
        }
    }

    private async Task<bool> TryProposeBatchAsync(Term term, LeaseLogBatch batch)
    {
        TraceSuppressor.Suppress();
        if (batch.IsEmpty)
            return batch.WaitingRenewals.Count == 0 || await ConfirmLeaderAsync().InPlace();
        try
        {
            if (batch.ExpiringLeases.Count > 1)
                _reader.Read(batch.LimitDeletedKeys);
            if (batch.UnusedLeaseRemovals.Count > 0)
                _reader.Read(view => batch.UnusedLeaseRemovals.RemoveAll(removal => view.HasKeysOfLease(removal.LeaseId)));
            RecordLeaseTimesCommand command = new(term.Value, [.. batch.RemainingTimes, .. batch.UnusedLeaseRemovals], batch.ClockReading);
            return (await StoreProposer.ProposeWithoutSessionAsync(_node, command).InPlace()).Status == StoreCommandStatus.Applied;
        }
        catch (Exception failure) when (failure is RaftKvException or ObjectDisposedException)
        {
            return false;
        }
    }
}
