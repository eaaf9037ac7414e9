using System.Runtime.InteropServices;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Requests;

/// <summary>Tracks this node's proposals from arrival until each completes, exactly once.</summary>
/// <remarks>
/// A proposal is unsent until the core accepts it. A sent proposal completes when this node applies its entry. If an entry of a later term is applied
/// first, the proposal was overwritten or never arrived. Terms never decrease along the log (Raft 5.3), so it can no longer be committed, and is
/// proposed again without involving the caller. A "not leader" response to a forwarded proposal is not enough for a retry: the message may have been
/// delivered twice, with only the second copy arriving after the leader was deposed (test
/// A_forwarded_proposal_refused_after_it_was_appended_is_applied_once).
/// </remarks>
internal sealed class PendingProposals(
    NodeDriverOptions options, DriverState state, HeartbeatCopyTracker heartbeatCopies, TimedOutProposalTracker timedOutProposals)
{
    private const int BatchProposalsMax = 1024;
    private const int BatchBytesMax = 1024 * 1024;

    private readonly RequestDeadlineQueue _requests = new(options.RequestTicks);
    private readonly Dictionary<long, ProposalInput> _sentByRequestId = [];
    private readonly List<Proposal> _batch = [];
    private readonly CommandBufferRecycler _bufferRecycler = new();

    // Proposals of this member's current leadership that complete on commit, in log order.
    private readonly Queue<(LogPosition Position, ProposalInput Proposal)> _uncommittedProposals = new();

    // Proposals that were forwarded and had no response when the leader was lost, or while it lagged. They are forwarded again when that ends.
    private readonly List<long> _requestIdsToForwardAgain = [];
    private List<ProposalInput> _unsentProposals = [];
    private List<ProposalInput> _proposalsBeingSent = [];
    private long _lastRequestId;
    private Term _appliedTerm;
    private bool _isWaitingForLeader;

    public int Count => _requests.Count;

    // A missing response is then probably queued. Repeating every proposal would multiply the load of a link that is already too narrow.
    private bool AreLeaderMessagesLate => heartbeatCopies.RecentLagTicks >= options.ElectionTicks;

    /// <summary>Whether the oldest proposal has used more than half of its timeout.</summary>
    public bool IsBacklogged(long nowTick) => _requests.First is { } oldest && oldest.DeadlineTick - nowTick < (options.RequestTicks + 1) / 2;

    public void Add(ProposalInput proposal, long nowTick)
    {
        _requests.Add(proposal, nowTick);
        _unsentProposals.Add(proposal);
    }

    /// <summary>Marks unsent proposals for a retry, because a leader may be known now.</summary>
    public void ScheduleRetry() => _isWaitingForLeader = false;

    /// <summary>Hands unsent proposals to the core, in batches.</summary>
    public void SubmitUnsent(RaftCore core)
    {
        if (_requestIdsToForwardAgain.Count > 0 && core.Leader != NodeId.None && !AreLeaderMessagesLate)
            ResendForwardedProposals(core);
        if (_unsentProposals.Count == 0 || _isWaitingForLeader)
            return;
        (_proposalsBeingSent, _unsentProposals) = (_unsentProposals, _proposalsBeingSent);
        int batchStart = 0;
        while (batchStart < _proposalsBeingSent.Count)
        {
            int batchEnd = FillBatch(batchStart);
            if (_batch.Count > 0)
                ProposeBatch(core, batchStart, batchEnd);
            batchStart = batchEnd;
        }
        _proposalsBeingSent.Clear();
        _batch.Clear();
    }

    /// <summary>Handles the response to a forwarded proposal.</summary>
    public void OnForwardResponse(ProposalResult response, RaftCore core)
    {
        if (!_sentByRequestId.TryGetValue(response.RequestId, out ProposalInput? proposal))
            return;
        switch (response.Status)
        {
            // The leader processes a request ID only once, even if it rejects it, so a duplicate of the message cannot be appended.
            case ProposeStatus.TooLarge:
                const string tooLargeMessage = "The command is larger than the leader accepts.";
                Fail(proposal, RaftKvError.TooLarge, tooLargeMessage, WriteOutcome.NotApplied, response.Leader);
                break;
            case ProposeStatus.Busy:
                Fail(proposal, RaftKvError.Busy, "Too many writes are pending at the leader.", WriteOutcome.NotApplied, response.Leader);
                break;
            // For the same reason, a transferring leader has not appended it. Retry at the next tick or leader change, not immediately.
            case ProposeStatus.Transferring:
                _isWaitingForLeader = true;
                Requeue(proposal);
                break;
            // The proposal never left this node, unless this was a repeated attempt.
            case ProposeStatus.NoLeader when !proposal.WasForwardedTwice:
                Requeue(proposal);
                break;
            // The request or its response was lost. Within one term the leader deduplicates by request ID, so it is safe to resend.
            case ProposeStatus.Unknown when core.Term == proposal.LastSentInTerm:
                proposal.WasForwardedTwice = true;
                if (AreLeaderMessagesLate || core.Propose(proposal.RequestId, proposal.Envelope).Status == ProposeStatus.NoLeader)
                    _requestIdsToForwardAgain.Add(proposal.RequestId);
                break;
            default:
                break;
        }
    }

    /// <summary>Completes the committed proposals that need no result. If this member no longer leads, they complete when they are applied.</summary>
    public void CompleteCommitted(RaftCore core)
    {
        while (_uncommittedProposals.TryPeek(out (LogPosition Position, ProposalInput Proposal) oldestUncommitted))
        {
            bool isLeader = core.Role == Role.Leader && core.Term == oldestUncommitted.Position.Term;
            if (isLeader && core.Commit < oldestUncommitted.Position.Index)
                return;
            _uncommittedProposals.Dequeue();
            if (!isLeader || oldestUncommitted.Proposal.IsCompleted)
                continue;
            _sentByRequestId.Remove(oldestUncommitted.Proposal.RequestId);
            _requests.Complete(oldestUncommitted.Proposal);
            oldestUncommitted.Proposal.Succeed(new CommandResult(oldestUncommitted.Position, default));
        }
    }

    public void OnApplied(AppliedInput appliedInput)
    {
        for (int i = 0; i < appliedInput.Results.Count; i++)
        {
            ProposalAnswer response = appliedInput.Results[i];
            if (_sentByRequestId.Remove(response.RequestId, out ProposalInput? proposal))
            {
                _requests.Complete(proposal);
                proposal.Succeed(response.Result);
            }
            else
            {
                timedOutProposals.OnApplied(response.RequestId);
            }
        }
        (appliedInput.Results as ProposalResultList)?.ReturnToPool();
        if (appliedInput.Through.Term > _appliedTerm)
        {
            _appliedTerm = appliedInput.Through.Term;
            RequeueOverwritten();
        }
    }

    /// <summary>
    /// Fails all sent proposals with an unknown outcome after a snapshot has replaced the log, because it may or may not include them.
    /// </summary>
    public void OnSnapshotInstalled(NodeId leader)
    {
        ProposalInput[] sentProposals = [.. _sentByRequestId.Values];
        foreach (ProposalInput proposal in sentProposals.OrderBy(proposal => proposal.RequestId))
        {
            const string message = "The write's outcome is unknown, because this member installed a snapshot that may or may not include the write.";
            Fail(proposal, RaftKvError.Timeout, message, WriteOutcome.Unknown, leader);
        }
    }

    /// <summary>Fails the proposals that have timed out.</summary>
    public void FailExpired(long nowTick, NodeId leader)
    {
        while (_requests.PeekExpired(nowTick) is ProposalInput proposal)
        {
            if (IsSent(proposal))
            {
                timedOutProposals.Add(proposal);
                Fail(proposal, RaftKvError.Timeout, "The deadline passed; the write may still be applied.", WriteOutcome.Unknown, leader);
            }
            else
            {
                string message = options.AppendOutageDescription("No leader accepted the write before the deadline.");
                Fail(proposal, RaftKvError.NoLeader, message, WriteOutcome.NotApplied, leader);
            }
        }
        timedOutProposals.Tick();
        _unsentProposals.RemoveAll(static proposal => proposal.IsCompleted);
        // The leader's messages can stay late for days.
        if (_requestIdsToForwardAgain.Count > 0)
            _requestIdsToForwardAgain.RemoveAll(requestId => !_sentByRequestId.ContainsKey(requestId));
    }

    /// <inheritdoc cref="CommandBufferRecycler.ReturnUnreferenced"/>
    public void RecycleCommandBuffers(RaftCore core, InFlightReadyTracker inFlightReadies, LogIndex appliedIndex) =>
        _bufferRecycler.ReturnUnreferenced(core, inFlightReadies.LastReadyNumber, inFlightReadies.LastReturnedReadyNumber, appliedIndex);

    /// <summary>Fails the proposals that no leader has accepted. They are in no log.</summary>
    public void RejectUnsent(RaftKvException refusal)
    {
        foreach (ProposalInput proposal in _unsentProposals)
        {
            if (!proposal.IsCompleted)
                Fail(proposal, refusal.Error, refusal.Message, WriteOutcome.NotApplied, refusal.LeaderHint ?? NodeId.None);
        }
        _unsentProposals.Clear();
    }

    /// <summary>Fails all pending proposals.</summary>
    public void FailAll(RaftKvException reason)
    {
        while (_requests.First is ProposalInput proposal)
        {
            WriteOutcome outcome = IsSent(proposal) ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            Fail(proposal, reason.Error, reason.Message, outcome, NodeId.None, reason.InnerException);
        }
        timedOutProposals.ReleaseAll();
        _unsentProposals.Clear();
    }

    private static bool IsSent(ProposalInput proposal) => proposal.LastSentInTerm != Term.Zero;

    private void ResendForwardedProposals(RaftCore core)
    {
        foreach (long requestId in _requestIdsToForwardAgain)
        {
            if (_sentByRequestId.TryGetValue(requestId, out ProposalInput? proposal) && proposal.LastSentInTerm == core.Term)
                core.Propose(requestId, proposal.Envelope);
        }
        _requestIdsToForwardAgain.Clear();
    }

    // Fills the batch from the given list index, skipping completed proposals, and returns the index after the batch.
    private int FillBatch(int nextIndex)
    {
        _batch.Clear();
        for (int batchBytes = 0; nextIndex < _proposalsBeingSent.Count && _batch.Count < BatchProposalsMax && batchBytes < BatchBytesMax; nextIndex++)
        {
            ProposalInput proposal = _proposalsBeingSent[nextIndex];
            if (proposal.IsCompleted)
                continue;
            proposal.RequestId = ++_lastRequestId;
            CommandEnvelopeCodec.WriteHeader(proposal.Envelope.Span, options.Self, options.Session, proposal.RequestId);
            _batch.Add(new Proposal(proposal.RequestId, proposal.Envelope));
            batchBytes += proposal.EnvelopeBytes;
        }
        return nextIndex;
    }

    private void ProposeBatch(RaftCore core, int batchStart, int batchEnd)
    {
        ProposeResult result = core.Propose(CollectionsMarshal.AsSpan(_batch));
        // Use the core's current term, which is at least the batch's. A later term only delays detecting that the batch was lost.
        Term term = core.Term;
        LogIndex index = result.Position.Index;
        for (int i = batchStart; i < batchEnd; i++)
        {
            ProposalInput proposal = _proposalsBeingSent[i];
            if (proposal.IsCompleted)
                continue;
            switch (result.Status)
            {
                case ProposeStatus.Appended or ProposeStatus.Forwarded:
                    proposal.LastSentInTerm = term;
                    proposal.SentAtTick = state.CurrentTick;
                    _sentByRequestId.Add(proposal.RequestId, proposal);
                    if (result.Status == ProposeStatus.Appended)
                        OnAppended(proposal, result.Position.Term, index);
                    index = index.Next;
                    break;
                case ProposeStatus.NoLeader or ProposeStatus.Transferring or ProposeStatus.NotLeader:
                    _isWaitingForLeader = true;
                    _unsentProposals.Add(proposal);
                    break;
                case ProposeStatus.TooLarge:
                    Fail(proposal, RaftKvError.TooLarge, "The command is larger than the limit.", WriteOutcome.NotApplied, result.Leader);
                    break;
                default:
                    Fail(proposal, RaftKvError.Busy, "Too many writes are pending.", WriteOutcome.NotApplied, result.Leader);
                    break;
            }
        }
    }

    private void OnAppended(ProposalInput proposal, Term term, LogIndex index)
    {
        if (proposal.CompletesOnCommit)
            _uncommittedProposals.Enqueue((new LogPosition(term, index), proposal));
        if (proposal.RentedBuffer is not { } rentedBuffer)
            return;
        _bufferRecycler.Add(term, index, rentedBuffer.Pool, rentedBuffer.Memory);
        proposal.TransferBufferToLog();
    }

    // Requeues the unapplied proposals of earlier terms. An entry of a later term has been applied, so they can never be committed.
    private void RequeueOverwritten()
    {
        List<ProposalInput> overwrittenProposals = [];
        foreach (ProposalInput proposal in _sentByRequestId.Values)
        {
            if (proposal.LastSentInTerm < _appliedTerm)
                overwrittenProposals.Add(proposal);
        }
        overwrittenProposals.Sort(static (left, right) => left.RequestId.CompareTo(right.RequestId));
        foreach (ProposalInput proposal in overwrittenProposals)
            Requeue(proposal);
    }

    private void Requeue(ProposalInput proposal)
    {
        _sentByRequestId.Remove(proposal.RequestId);
        proposal.LastSentInTerm = Term.Zero;
        proposal.WasForwardedTwice = false;
        // Copy the command, because the log may still refer to the old buffer, which must never change.
        proposal.CopyEnvelopeToNewBuffer();
        _unsentProposals.Add(proposal);
    }

    private void Fail(
        ProposalInput proposal, RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null)
    {
        _sentByRequestId.Remove(proposal.RequestId);
        _requests.Complete(proposal);
        proposal.Fail(new RaftKvException(message, outcome, leader == NodeId.None ? null : leader, inner) { Error = error });
    }
}
