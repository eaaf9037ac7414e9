using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>
/// Executes leadership transfer requests (thesis 3.10). The core aborts an attempt after one election timeout. The next tick retries, until another
/// member leads or the last request has timed out. Waiting writes are proposed between attempts.
/// </summary>
internal sealed class LeadershipTransferManager(NodeDriverOptions options)
{
    private readonly RequestDeadlineQueue _requests = new(options.RequestTicks);
    private NodeId? _requestedTarget;

    // The term of the last attempt, until the next leader is known.
    private Term _attemptTerm;

    /// <summary>The target of the attempt in progress, if any.</summary>
    public NodeId CurrentAttemptTarget { get; private set; }

    /// <summary>The number of pending transfer requests.</summary>
    public int PendingCount => _requests.Count;

    public void Add(TransferInput request, long nowTick, RaftCore core)
    {
        if (FindRejectionError(request.Target, core) is { } rejectionError)
        {
            request.Fail(rejectionError);
            return;
        }
        _requests.Add(request, nowTick);
        _requestedTarget = request.Target ?? _requestedTarget;
        AttemptTransfer(core);
    }

    public void Tick(long nowTick, RaftCore core)
    {
        while (_requests.PeekExpired(nowTick) is TransferInput request)
            Fail(request, RaftKvError.Timeout, "Leadership was not transferred before the deadline.", core.Leader);
        if (_requests.Count > 0)
            AttemptTransfer(core);
        else
            _requestedTarget = null;
    }

    /// <summary>Starts an attempt unless one is in progress. If no suitable member is responding, the next call retries.</summary>
    public void AttemptTransfer(RaftCore core)
    {
        if (CurrentAttemptTarget != NodeId.None || core.Role != Role.Leader)
            return;
        AttemptTransfer(core, _requestedTarget ?? BestSuccessor(core.Status));
    }

    /// <summary>Starts a transfer to a member, and returns whether it started. Call only on a leader with no attempt in progress.</summary>
    public bool AttemptTransfer(RaftCore core, NodeId target)
    {
        if (target == NodeId.None || core.TransferLeadership(target) != TransferStatus.Started)
            return false;
        (CurrentAttemptTarget, _attemptTerm) = (target, core.Term);
        return true;
    }

    /// <summary>
    /// Transfers leadership for a stopping member. Returns true if the member was a follower, another member leads, there is no successor, or the
    /// quorum is lost. The loss of the quorum is detected within two election timeouts.
    /// </summary>
    public bool TryFinishTransferBeforeStop(RaftCore core)
    {
        if (core.Role == Role.Leader)
        {
            if (!HasSuccessor(core.Status))
                return true;
            // The attempt in progress may have an explicit target. From now on any voter is acceptable.
            _requestedTarget = null;
            AttemptTransfer(core);
            return false;
        }
        // An election is running in a later term, and may need this member's vote.
        bool isElectionInProgress = _attemptTerm != Term.Zero && core.Term > _attemptTerm && core.Leader == NodeId.None;
        return !isElectionInProgress;
    }

    /// <summary>Called when the attempt has failed and this member remains the leader.</summary>
    public void OnAttemptAborted() => CurrentAttemptTarget = NodeId.None;

    /// <summary>
    /// Completes the requests if another member leads. This member led when they were made, so that leader has a later term (Raft 5.2).
    /// </summary>
    public void OnLeaderChanged(NodeId leader)
    {
        CurrentAttemptTarget = NodeId.None;
        if (leader == NodeId.None || leader == options.Self)
            return;
        _attemptTerm = Term.Zero;
        while (_requests.First is TransferInput request)
        {
            _requests.Complete(request);
            request.Succeed(leader);
        }
        _requestedTarget = null;
    }

    /// <summary>Fails all pending requests, because the node is stopping.</summary>
    public void FailPendingRequests(RaftKvException reason)
    {
        while (_requests.First is TransferInput request)
            Fail(request, reason.Error, reason.Message, NodeId.None, reason.InnerException);
    }

    private RaftKvException? FindRejectionError(NodeId? target, RaftCore core)
    {
        if (core.Role != Role.Leader)
            return CreateError(RaftKvError.NotLeader, $"Member {options.Self} is not the leader.", core.Leader);
        if (!HasSuccessor(core.Status))
            return CreateError(RaftKvError.InvalidTarget, "No other member can be the leader.", core.Leader);
        if (target == options.Self)
            return CreateError(RaftKvError.InvalidTarget, $"Member {target} is already the leader.", core.Leader);
        if (target is { } requestedTarget && !MayLead(core.Status, requestedTarget))
        {
            return CreateError(RaftKvError.InvalidTarget,
                $"Member {requestedTarget} cannot become the leader, because it is not a voter that stores data.", core.Leader);
        }
        if (target is not null && _requests.Count > 0 && target != _requestedTarget)
            return CreateError(RaftKvError.Busy, "A leadership transfer is already in progress.", core.Leader);
        return null;
    }

    private static bool HasSuccessor(RaftStatus status)
    {
        foreach (PeerStatus peer in status.Peers)
        {
            if (MayLead(status, peer.Peer))
                return true;
        }
        return false;
    }

    private static NodeId BestSuccessor(RaftStatus status)
    {
        (NodeId bestSuccessor, LogIndex bestMatchIndex) = (NodeId.None, LogIndex.Zero);
        foreach (PeerStatus peer in status.Peers)
        {
            if (peer.Active && MayLead(status, peer.Peer) && (bestSuccessor == NodeId.None || peer.Match > bestMatchIndex))
                (bestSuccessor, bestMatchIndex) = (peer.Peer, peer.Match);
        }
        return bestSuccessor;
    }

    private static bool MayLead(RaftStatus status, NodeId node) =>
        status.Configuration.IsVoter(node) && !status.Configuration.IsWitness(node);

    private void Fail(TransferInput request, RaftKvError error, string message, NodeId leader, Exception? inner = null)
    {
        _requests.Complete(request);
        request.Fail(CreateError(error, message, leader, inner));
    }

    private static RaftKvException CreateError(RaftKvError error, string message, NodeId leader, Exception? inner = null) =>
        new(message, WriteOutcome.NotApplied, leader == NodeId.None ? null : leader, inner) { Error = error };
}
