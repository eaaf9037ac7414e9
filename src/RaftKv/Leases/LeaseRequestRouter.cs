using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// Forwards lease requests from any member to the leader, and returns the responses. Datagrams can be lost, so a request without a response is sent
/// again to the current leader.
/// </summary>
internal sealed class LeaseRequestRouter(LazyRaftNode node, LeaseManager manager, TimeSpan timeout, TaskCreationOptions taskOptions)
{
    /// <summary>How many requests may wait for the leader. The renewals of holds may exceed it.</summary>
    public const int OpenCallsMax = 128 * 1024;

    // Each failure throws through its caller's steps, so more would delay the member's timers.
    private const int TimeoutsOnTickMax = 64;

    // Datagrams in flight. Requests that arrive meanwhile are batched into the next one.
    private const int BatchesInFlightMax = 8;
    private const long ResendAfterMillis = 600;

    // A number that is further behind belongs to another process of the sender.
    private const ulong LateRequestDistanceMax = 1 << 20;

    private readonly Lock _lock = new();
    private readonly Queue<LocalLeaseCall> _pendingCalls = new();
    private readonly Dictionary<long, SentBatch> _batchesInFlight = [];
    private readonly Dictionary<NodeId, (long Number, ForwardedLeaseCallBatch Calls)[]> _incomingBatchesByMember = [];
    private readonly UnsentLeaseCallQueue _unsentCalls = new();

    // Datagrams that were repeated, until their requests have timed out. On a slow link, every response arrives after the repetition.
    private readonly Dictionary<long, SentBatch> _resentBatches = [];

    // Requests that a non-leader has rejected. They wait for the next tick, because an immediate retry would spin until there is a leader.
    private List<LocalLeaseCall> _callsToRetryNextTick = [];

    // Numbers begin at random, because a response to this member's previous process may still arrive. See LeaseRequestRouterTests.
    private long? _lastRequestId;

    // Requests name keys only for a leader that has said that it checks them, because one of an earlier release would not respond. That holds for
    // one term, after which the same member may have been rolled back.
    private (NodeId Leader, Term Term) _leadershipWithKeyChecks;
    private int _openCallCount;
    private bool _isWatchingLeader;
    private Exception? _closeReason;

    private sealed record SentBatch(IReadOnlyList<LocalLeaseCall> Calls, long SentAt, (NodeId Leader, Term Term) Leadership);

    /// <summary>Sends a request about a lease to the leader.</summary>
    /// <exception cref="RaftKvException">No leader responded before the deadline, too many requests wait, or the member stopped.</exception>
    public ValueTask<LeaderLeaseResponse> RequestAsync(long leaseId, bool isKeepAlive, CancellationToken cancellationToken) =>
        RequestAsync(new LeaseRequest(leaseId, isKeepAlive), cancellationToken);

    /// <inheritdoc cref="RequestAsync(long, bool, CancellationToken)"/>
    public async ValueTask<LeaderLeaseResponse> RequestAsync(LeaseRequest request, CancellationToken cancellationToken)
    {
        long deadline = node.Time.GetTimestamp() + (long)(timeout.TotalSeconds * node.Time.TimestampFrequency);
        LocalLeaseCall call = new(request, deadline, taskOptions, this);
        if (Volatile.Read(ref _openCallCount) >= OpenCallsMax && !call.IsForHold)
            throw BusyError();
        lock (_lock)
        {
            if ((_closeReason ?? manager.Fault) is { } reason)
                throw ToRaftKvException(reason);
            _pendingCalls.Enqueue(call);
            Interlocked.Increment(ref _openCallCount);
        }
        if (!manager.TryAccept(call))
            Forward(call);
        return await call.ResponseTask.OrCanceled(cancellationToken).InPlace();
    }

    /// <summary>Repeats requests without a response, and fails those past their deadline. Called several times a second.</summary>
    public void Tick() => ResendOrTimeOutCalls(ResendAfterMillis);

    /// <summary>Handles a datagram from another member.</summary>
    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        (long requestId, List<LeaseRequest>? requests, List<LeaderLeaseResponse>? responses) = LeaseMessageCodec.Decode(datagram);
        if (requests is not null)
            HandleRequests(from, requestId, requests);
        else if (responses is not null)
            HandleResponses(requestId, responses);
    }

    /// <summary>Fails all pending requests, and rejects later ones.</summary>
    public void Close(Exception reason)
    {
        LocalLeaseCall[] pendingCalls;
        lock (_lock)
        {
            _closeReason ??= reason;
            pendingCalls = [.. _pendingCalls];
            _pendingCalls.Clear();
            _batchesInFlight.Clear();
            _resentBatches.Clear();
            _unsentCalls.Clear();
            _callsToRetryNextTick.Clear();
        }
        foreach (LocalLeaseCall call in pendingCalls)
            call.Fail(ToRaftKvException(reason));
    }

    /// <summary>Sends a request again at the next tick.</summary>
    public void ScheduleRetry(LocalLeaseCall call)
    {
        lock (_lock)
            _callsToRetryNextTick.Add(call);
    }

    /// <summary>Frees a request's part of <see cref="OpenCallsMax"/>.</summary>
    public void OnCallEnded() => Interlocked.Decrement(ref _openCallCount);

    // Resends the pending requests to each new leader, until the member stops.
    private async Task ResendOnLeaderChangeAsync()
    {
        AmbientContext.Clear();
        try
        {
            LeaderChange change = await node.WaitForLeaderChangeAsync(known: null).InPlace();
            while (change.Reason != LeaderChangeReason.MemberStopped)
            {
                change = await node.WaitForLeaderChangeAsync(change).InPlace();
                if (change.Leader is not null && HasPendingRequests() && await manager.ConfirmLeaderAsync().InPlace())
                    ResendOrTimeOutCalls(ageMillisMin: 0);
            }
        }
        catch (Exception e) when (e is NotSupportedException or ObjectDisposedException)
        {
            // The node is closed, or does not report changes. Tick repeats the requests.
        }
    }

    private bool HasPendingRequests()
    {
        lock (_lock)
            return _batchesInFlight.Count + _unsentCalls.Count + _callsToRetryNextTick.Count > 0;
    }

    private void ResendOrTimeOutCalls(long ageMillisMin)
    {
        List<LocalLeaseCall> callsToResend;
        List<LocalLeaseCall> timedOutCalls = [];
        long now = node.Time.GetTimestamp();
        lock (_lock)
        {
            (callsToResend, _callsToRetryNextTick) = (_callsToRetryNextTick, []);
            _unsentCalls.DropEndedCalls();
            if (_unsentCalls.Count > 0 && node.Status.TermIfLeader is not null)
                callsToResend.AddRange(_unsentCalls.Take(int.MaxValue));
            foreach ((long requestId, SentBatch batch) in _batchesInFlight)
            {
                if (node.Time.GetElapsedTime(batch.SentAt, now).TotalMilliseconds < ageMillisMin)
                    continue;
                callsToResend.AddRange(batch.Calls);
                _batchesInFlight.Remove(requestId);
                _resentBatches.Add(requestId, batch);
            }
            foreach ((long requestId, SentBatch batch) in _resentBatches)
            {
                if (node.Time.GetElapsedTime(batch.SentAt, now) > timeout)
                    _resentBatches.Remove(requestId);
            }
            while (_pendingCalls.TryPeek(out LocalLeaseCall? oldestCall)
                && (oldestCall.HasCallerStoppedWaiting || oldestCall.DeadlineTimestamp <= now))
            {
                if (!_pendingCalls.Dequeue().HasCallerStoppedWaiting)
                    timedOutCalls.Add(oldestCall);
            }
        }
        TimeOut(timedOutCalls);
        foreach (LocalLeaseCall call in callsToResend)
        {
            if (!call.HasCallerStoppedWaiting && !manager.TryAccept(call))
                Forward(call);
        }
        SendUnsentCalls();
    }

    private void TimeOut(List<LocalLeaseCall> calls)
    {
        if (calls.Count <= TimeoutsOnTickMax)
        {
            calls.ForEach(call => call.Fail(TimeoutError()));
            return;
        }
        Scheduler scheduler = Scheduler.FromTimeProvider(node.Time);
        scheduler.RunApplicationCode(ApplicationCodeKind.Admission, () =>
        {
            using (scheduler.MarkAsLibraryThread())
                calls.ForEach(call => call.Fail(TimeoutError()));
        });
    }

    private void Forward(LocalLeaseCall call)
    {
        lock (_lock)
            _unsentCalls.Add(call);
        // Start following the leader only at the first request, because waiting for a leader would open a store that opens on demand.
        if (!Interlocked.Exchange(ref _isWatchingLeader, true))
            _ = ResendOnLeaderChangeAsync();
        SendUnsentCalls();
    }

    private void SendUnsentCalls()
    {
        while (node.Leader is { } leader && leader != node.Status.NodeId)
        {
            ReadOnlyMemory<byte> request;
            lock (_lock)
            {
                if (_unsentCalls.Count == 0 || _batchesInFlight.Count >= BatchesInFlightMax)
                    return;
                List<LocalLeaseCall> calls = _unsentCalls.Take(LeaseMessageCodec.LeasesPerMessageMax);
                if (calls.Count == 0)
                    return;
                _lastRequestId = (_lastRequestId ?? node.DrawNumber() >> 1) + 1;
                SentBatch batch = new(calls, node.Time.GetTimestamp(), (leader, node.Status.Raft.Term));
                _batchesInFlight.Add(_lastRequestId.Value, batch);
                request = LeaseMessageCodec.EncodeRequest(_lastRequestId.Value, calls, withKeys: batch.Leadership == _leadershipWithKeyChecks);
            }
            node.SendUrgentDatagram(leader, request, () => request);
        }
    }

    // Keeps only a sender's latest datagrams. It has few in flight, so it has already resent any older request that is still pending.
    private void HandleRequests(NodeId from, long requestId, List<LeaseRequest> requests)
    {
        ForwardedLeaseCallBatch batch = new(requests, responses => node.SendUrgentDatagram(
            from, LeaseMessageCodec.EncodeResponse(requestId, responses, isUrgentCopy: false),
            () => LeaseMessageCodec.EncodeResponse(requestId, responses, isUrgentCopy: true)));
        lock (_lock)
        {
            if (!_incomingBatchesByMember.TryGetValue(from, out (long Number, ForwardedLeaseCallBatch Calls)[]? slots))
                _incomingBatchesByMember.Add(from, slots = new (long, ForwardedLeaseCallBatch)[2 * BatchesInFlightMax]);
            ref (long Number, ForwardedLeaseCallBatch Calls) slot = ref slots[requestId & ((2 * BatchesInFlightMax) - 1)];
            // The second of two copies would abandon a current request, and renew the leases of a holder that may have died since.
            if (slot.Calls is not null && unchecked((ulong)(slot.Number - requestId)) <= LateRequestDistanceMax)
                return;
            slot.Calls?.IsAbandonedBySender = true;
            slot = (requestId, batch);
        }
        foreach (LeaseCall call in batch.Calls)
        {
            if (!manager.TryAccept(call))
                call.Complete(default);
        }
    }

    // Unless the leader has checked the holder's key, a copy that has passed the deletion of a lease's key does not count. Its holder would keep
    // renewing without ever seeing the deletion.
    private void HandleResponses(long requestId, List<LeaderLeaseResponse> responses)
    {
        long appliedRevision = manager.AppliedRevision;
        bool endsBatch = responses.TrueForAll(response => response.KeyDetachedRevision <= appliedRevision);
        SentBatch? batch;
        bool wasResent;
        lock (_lock)
        {
            wasResent = _resentBatches.TryGetValue(requestId, out batch);
            if (!(wasResent || _batchesInFlight.TryGetValue(requestId, out batch)))
                return;
            if (batch!.Calls.Count != responses.Count)
                return;
            if (endsBatch)
                (wasResent ? _resentBatches : _batchesInFlight).Remove(requestId);
            if (responses.Exists(static response => response.Outcome == LeaseRequestOutcome.AliveWithoutKeyCheck))
                _leadershipWithKeyChecks = batch.Leadership;
        }
        for (int i = 0; i < responses.Count; i++)
        {
            (LocalLeaseCall call, LeaderLeaseResponse response) = (batch.Calls[i], responses[i]);
            if (response.Outcome == LeaseRequestOutcome.AliveWithoutKeyCheck && call.Keys.Count > 0)
            {
                lock (_lock)
                    _unsentCalls.Add(call);
            }
            else if (response.Outcome == LeaseRequestOutcome.Retry ? endsBatch && !wasResent : response.KeyDetachedRevision <= appliedRevision)
            {
                call.Complete(response);
            }
        }
        SendUnsentCalls();
    }

    private RaftKvException TimeoutError()
    {
        NodeId? leader = node.Leader;
        return leader is null
            ? new RaftKvException("No leader was known before the deadline; the lease is unchanged.", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.NoLeader,
            }
            : new RaftKvException("The leader did not respond before the deadline; the lease may have been renewed.", WriteOutcome.Unknown, leader)
            {
                Error = RaftKvError.Timeout,
            };
    }

    private static RaftKvException BusyError() => new(
        $"{OpenCallsMax} lease requests are already waiting for the leader; the lease is unchanged. Try again later, or start fewer at a time.",
        WriteOutcome.NotApplied)
    {
        Error = RaftKvError.Busy,
    };

    private static RaftKvException ToRaftKvException(Exception reason) => new(reason.Message, WriteOutcome.Unknown, null, reason)
    {
        Error = reason switch
        {
            RaftKvException raftKvException => raftKvException.Error,
            ObjectDisposedException => RaftKvError.Stopped,
            _ => RaftKvError.Faulted,
        },
    };
}
