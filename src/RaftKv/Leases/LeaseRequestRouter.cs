using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Leases;

/// <summary>
/// Forwards lease requests from any member to the leader, and returns the responses. Datagrams can be lost, so a request without a response is sent
/// again to the current leader.
/// </summary>
internal sealed class LeaseRequestRouter(IRaftNode node, LeaseManager manager, TimeSpan timeout, TaskCreationOptions taskOptions)
{
    // Datagrams in flight. Requests that arrive meanwhile are batched into the next one.
    private const int InFlightMax = 8;
    private const long ResendMillis = 600;

    private readonly Lock _lock = new();
    private readonly Queue<LocalLeaseCall> _pending = new();
    private readonly Dictionary<long, SentBatch> _inFlight = [];
    private readonly Dictionary<NodeId, (long Number, RemoteLeaseCallBatch Calls)[]> _incoming = [];
    private readonly List<LocalLeaseCall> _unsent = [];

    // Datagrams that were repeated, until their requests have timed out. On a slow link, every response arrives after the repetition.
    private readonly Dictionary<long, SentBatch> _resentBatches = [];

    // Requests that a non-leader has rejected. They wait for the next tick, because an immediate retry would spin until there is a leader.
    private List<LocalLeaseCall> _retryNextTick = [];

    // Numbers begin at random, because a response to this member's previous process may still arrive. See LeaseRouterTests.
    private long? _lastRequestId;
    private bool _isWatchingLeader;
    private Exception? _closeReason;

    private sealed record SentBatch(IReadOnlyList<LocalLeaseCall> Calls, long SentAt);

    /// <summary>Sends a request about a lease to the leader.</summary>
    /// <exception cref="RaftKvException">No leader responded before the deadline, or the member stopped.</exception>
    public async ValueTask<LeaderLeaseResponse> RequestAsync(long id, bool isKeepAlive, CancellationToken cancellationToken)
    {
        long deadline = node.Time.GetTimestamp() + (long)(timeout.TotalSeconds * node.Time.TimestampFrequency);
        LocalLeaseCall call = new(id, isKeepAlive, deadline, taskOptions, ScheduleRetry);
        lock (_lock)
        {
            if ((_closeReason ?? manager.Fault) is { } reason)
                throw ToRaftKvException(reason);
            _pending.Enqueue(call);
        }
        if (!manager.TryAccept(call))
            Forward(call);
        return await call.Response.WaitAsync(cancellationToken).InPlace();
    }

    /// <summary>Repeats requests without a response, and fails those past their deadline. Called several times a second.</summary>
    public void Tick() => Resend(ResendMillis);

    /// <summary>Handles a datagram from another member.</summary>
    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        (long requestId, List<(long Id, bool KeepsAlive)>? requests, List<LeaderLeaseResponse>? responses) = LeaseMessageCodec.Read(datagram);
        if (requests is not null)
            Serve(from, requestId, requests);
        else if (responses is not null)
            HandleResponses(requestId, responses);
    }

    /// <summary>Fails all pending requests, and rejects later ones.</summary>
    public void Close(Exception reason)
    {
        LocalLeaseCall[] pending;
        lock (_lock)
        {
            _closeReason ??= reason;
            pending = [.. _pending];
            _pending.Clear();
            _inFlight.Clear();
            _resentBatches.Clear();
            _unsent.Clear();
            _retryNextTick.Clear();
        }
        foreach (LocalLeaseCall call in pending)
            call.Fail(ToRaftKvException(reason));
    }

    // Resends the pending requests to each new leader, until the member stops.
    private async Task ResendOnLeaderChangeAsync()
    {
        try
        {
            LeaderChange change = await node.WaitForLeaderChangeAsync(known: null).InPlace();
            while (change.Reason != LeaderChangeReason.MemberStopped)
            {
                change = await node.WaitForLeaderChangeAsync(change).InPlace();
                if (change.Leader is not null && HasPendingRequests() && await manager.ConfirmLeaderAsync().InPlace())
                    Resend(ageMillisMin: 0);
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
            return _inFlight.Count + _unsent.Count + _retryNextTick.Count > 0;
    }

    private void Resend(long ageMillisMin)
    {
        List<LocalLeaseCall> toResend;
        List<LocalLeaseCall> timedOut = [];
        long now = node.Time.GetTimestamp();
        lock (_lock)
        {
            (toResend, _retryNextTick) = (_retryNextTick, []);
            toResend.AddRange(_unsent);
            _unsent.Clear();
            foreach ((long requestId, SentBatch batch) in _inFlight)
            {
                if (node.Time.GetElapsedTime(batch.SentAt, now).TotalMilliseconds < ageMillisMin)
                    continue;
                toResend.AddRange(batch.Calls);
                _inFlight.Remove(requestId);
                _resentBatches.Add(requestId, batch);
            }
            foreach ((long requestId, SentBatch batch) in _resentBatches)
            {
                if (node.Time.GetElapsedTime(batch.SentAt, now) > timeout)
                    _resentBatches.Remove(requestId);
            }
            while (_pending.TryPeek(out LocalLeaseCall? oldest) && (oldest.IsFinished || oldest.Deadline <= now))
                timedOut.Add(_pending.Dequeue());
        }
        foreach (LocalLeaseCall call in timedOut)
            call.Fail(TimeoutError());
        foreach (LocalLeaseCall call in toResend)
        {
            if (!call.IsFinished && !manager.TryAccept(call))
                Forward(call);
        }
        Send();
    }

    private void ScheduleRetry(LocalLeaseCall call)
    {
        lock (_lock)
            _retryNextTick.Add(call);
    }

    private void Forward(LocalLeaseCall call)
    {
        lock (_lock)
            _unsent.Add(call);
        // Start following the leader only at the first request, because waiting for a leader would open a store that opens on demand.
        if (!Interlocked.Exchange(ref _isWatchingLeader, true))
            _ = ResendOnLeaderChangeAsync();
        Send();
    }

    private void Send()
    {
        while (node.Leader is { } leader && leader != node.Status.NodeId)
        {
            ReadOnlyMemory<byte> request;
            lock (_lock)
            {
                _unsent.RemoveAll(static call => call.IsFinished);
                if (_unsent.Count == 0 || _inFlight.Count >= InFlightMax)
                    return;
                List<LocalLeaseCall> calls = _unsent[..Math.Min(_unsent.Count, LeaseMessageCodec.LeasesMax)];
                _unsent.RemoveRange(0, calls.Count);
                _lastRequestId = (_lastRequestId ?? node.DrawNumber() >> 1) + 1;
                _inFlight.Add(_lastRequestId.Value, new SentBatch(calls, node.Time.GetTimestamp()));
                request = LeaseMessageCodec.EncodeRequest(_lastRequestId.Value, calls);
            }
            node.SendDatagram(leader, request);
        }
    }

    // Keeps only a sender's latest datagrams. It has few in flight, so it has already resent any older request that is still pending.
    private void Serve(NodeId from, long requestId, List<(long Id, bool KeepsAlive)> requests)
    {
        RemoteLeaseCallBatch calls = new(requests, responses => node.SendDatagram(from, LeaseMessageCodec.EncodeResponse(requestId, responses)));
        lock (_lock)
        {
            if (!_incoming.TryGetValue(from, out (long Number, RemoteLeaseCallBatch Calls)[]? slots))
                _incoming.Add(from, slots = new (long, RemoteLeaseCallBatch)[2 * InFlightMax]);
            ref (long Number, RemoteLeaseCallBatch Calls) slot = ref slots[requestId & ((2 * InFlightMax) - 1)];
            if (slot.Calls is { } previous)
                previous.IsFinished = true;
            slot = (requestId, calls);
        }
        foreach (LeaseCall call in calls.Calls)
        {
            if (!manager.TryAccept(call))
                call.Complete(default);
        }
    }

    private void HandleResponses(long requestId, List<LeaderLeaseResponse> responses)
    {
        SentBatch? batch;
        bool wasResent;
        lock (_lock)
        {
            wasResent = _resentBatches.Remove(requestId, out batch);
            if (!(wasResent || _inFlight.Remove(requestId, out batch)) || batch!.Calls.Count != responses.Count)
                return;
        }
        for (int i = 0; i < responses.Count; i++)
        {
            if (!wasResent || responses[i].Outcome != LeaseOutcome.Retry)
                batch.Calls[i].Complete(responses[i]);
        }
        Send();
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

    private static RaftKvException ToRaftKvException(Exception reason) => new(reason.Message, WriteOutcome.Unknown, null, reason)
    {
        Error = reason switch
        {
            RaftKvException known => known.Error,
            ObjectDisposedException => RaftKvError.Stopped,
            _ => RaftKvError.Faulted,
        },
    };
}
