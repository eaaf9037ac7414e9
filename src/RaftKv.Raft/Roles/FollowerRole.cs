using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>Follows a leader, and forwards proposals and reads to it. Starts an election if the leader's messages stop (Raft 5.2).</summary>
internal sealed class FollowerRole(Protocol protocol) : RaftRoleBase(protocol)
{
    private readonly ForwardedProposalQueue _forwardedProposals = new(protocol.Options.ForwardedProposalsMax, 2 * protocol.Options.ElectionTicks);
    private readonly ForwardedReadQueue _forwardedReads = new(2 * protocol.Options.ElectionTicks, protocol.NextReadSequence);
    private int _electionElapsedTicks;

    // The highest index that the leader has reported as durable. A role never outlasts its term, so all reports are from one leader.
    private LogIndex _leaderDurableIndex;

    public override Role Kind => Role.Follower;

    public override bool HasRecentLeaderContact =>
        Protocol.Options.CheckQuorum && Protocol.Leader != NodeId.None && _electionElapsedTicks < Protocol.Options.ElectionTicks;

    public override bool AwaitsWriteForReport => _leaderDurableIndex > Protocol.CommitIndex;

    /// <summary>Restarts the election timeout, after a message from the leader or a granted vote (Raft 5.2).</summary>
    public void ResetElectionTimer() => _electionElapsedTicks = 0;

    // Restarts the election timeout, because silence during quiescence does not mean that the leader failed.
    public override void OnWakeFromQuiescence() => ResetElectionTimer();

    public override void Leave()
    {
        DropReads(_forwardedReads.TakeAll());
        FailProposals(_forwardedProposals.TakeUnsentIds(), ProposeStatus.NoLeader);
        FailProposals(_forwardedProposals.TakeInFlightIds(), ProposeStatus.Unknown);
    }

    public override void OnLeaderChanged() => _forwardedReads.OnLeaderChanged();

    public override void OnPersisted() => CommitReportedEntries();

    public override void Tick()
    {
        DropReads(_forwardedReads.TickAndTakeTimedOutIds());
        FailProposals(_forwardedProposals.TickAndTakeTimedOutIds(), ProposeStatus.Unknown);
        // Pause the election timeout during the flush, because the candidate cannot win before this member's vote has been sent.
        if (Protocol.Leader == NodeId.None && !Protocol.IsVoteDurable)
            ResetElectionTimer();
        _electionElapsedTicks++;
        if (_electionElapsedTicks < Protocol.ElectionTimeoutTicks && !Protocol.EarlyElection.IsCampaignDue)
            return;
        if (Protocol.Leader != NodeId.None)
            Protocol.LastUnreachableLeader = Protocol.Leader;

        // A member that cannot campaign, such as a learner or a voter that lost its disk, must still stop reporting an unreachable leader.
        if (Protocol.MayCampaign)
            CampaignIfEligible();
        else if (Protocol.Leader != NodeId.None)
            Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
    }

    public override ReceiveStatus Receive(Message message)
    {
        switch (message.Kind)
        {
            case MessageKind.AppendRequest:
                OnLeaderContact(message.From);
                return AppendRequestHandler.Receive(Protocol, (AppendRequest)message);
            case MessageKind.Heartbeat:
                OnLeaderContact(message.From);
                return Receive((Heartbeat)message);
            case MessageKind.SnapshotOffer:
                OnLeaderContact(message.From);
                Protocol.SnapshotReceiver.Receive((SnapshotOffer)message);
                return ReceiveStatus.Accepted;
            case MessageKind.TimeoutNow:
                if (!Protocol.MayCampaign)
                    return ReceiveStatus.NotForThisRole;
                Protocol.TransitionTo(Role.Candidate, Protocol.Term.Next, NodeId.None, isLeadershipTransfer: true);
                return ReceiveStatus.Accepted;
            case MessageKind.ReadIndexResponse:
                return Receive((ReadIndexResponse)message);
            case MessageKind.DurabilityReport:
                return Receive((DurabilityReport)message);
            case MessageKind.ProposeResponse:
                return Receive((ProposeResponse)message);
            case MessageKind.ProposeRequest:
                return RefuseProposals((ProposeRequest)message);
            default:
                return ReceiveStatus.NotForThisRole;
        }
    }

    public override ProposeResult Propose(ReadOnlySpan<Proposal> proposals)
    {
        if (Protocol.Leader == NodeId.None)
            return new ProposeResult(ProposeStatus.NoLeader, default, NodeId.None);
        ProposeStatus status = _forwardedProposals.TryAdd(proposals) ? ProposeStatus.Forwarded : ProposeStatus.Busy;
        return new ProposeResult(status, default, Protocol.Leader);
    }

    public override ReadStatus RequestReadIndex(long requestId)
    {
        if (Protocol.Leader == NodeId.None)
            return ReadStatus.NoLeader;
        if (_forwardedReads.Count >= Protocol.Options.PendingReadsMax)
            return ReadStatus.Busy;
        _forwardedReads.Add(requestId);
        return ReadStatus.Waiting;
    }

    public override TransferStatus TransferLeadership(NodeId target)
    {
        if (Protocol.Leader == NodeId.None)
            return TransferStatus.NoLeader;
        if (target == Protocol.Leader)
            return TransferStatus.LeadsAlready;
        Protocol.Send(new TransferRequest
        {
            Header = Protocol.HeaderTo(Protocol.Leader),
            Target = target,
        });
        return TransferStatus.Forwarded;
    }

    public override void EmitPendingOutput()
    {
        while (_forwardedReads.TakeCommittedResponse(Protocol.CommitIndex) is (var sequence, var readIndex))
            ConfirmReads(sequence, readIndex);
        _forwardedReads.StartBatchForWaitingReads(Protocol.ReadRoundsInFlightMax);
        if (Protocol.Leader == NodeId.None)
            return;
        while (_forwardedProposals.HasUnsent)
        {
            Protocol.Send(new ProposeRequest
            {
                Header = Protocol.HeaderTo(Protocol.Leader),
                Session = Protocol.Options.Session,
                Proposals = _forwardedProposals.TakeUnsent(Protocol.Options.MessageBytesMax),
            });
        }
        if (!_forwardedReads.MustSendReadIndexRequest)
            return;
        _forwardedReads.MarkSent();
        Protocol.Send(new ReadIndexRequest
        {
            Header = Protocol.HeaderTo(Protocol.Leader),
            Session = Protocol.Options.Session,
            Sequence = _forwardedReads.NewestSequence,
        });
    }

    /// <inheritdoc cref="RaftCore.RespondWhileInstalling"/>
    public HeartbeatResponse? RespondDuringSnapshotInstall(Heartbeat heartbeat)
    {
        if (heartbeat.From != Protocol.Leader || heartbeat.Round <= 0 || heartbeat.Commit > Protocol.Log.LastIndex || !Protocol.IsVoteDurable)
            return null;
        // Restart the election timeout, because the leader's lease relies on that (thesis 6.4.1).
        OnLeaderContact(heartbeat.From);
        return new HeartbeatResponse { Header = Protocol.HeaderTo(heartbeat.From), Round = heartbeat.Round };
    }

    private void OnLeaderContact(NodeId leader)
    {
        ResetElectionTimer();
        Protocol.OnLeaderContact();
        Protocol.SetLeader(leader);
    }

    private ReceiveStatus Receive(Heartbeat heartbeat)
    {
        // A heartbeat's commit index never exceeds what this member acknowledged, so an index past the log means that entries were lost. If this
        // member has a disk identity, the response lets the leader detect the loss. Without one, the only safe choice is not to respond.
        bool hasLostEntries = heartbeat.Commit > Protocol.Log.LastIndex;
        if (hasLostEntries && Protocol.Options.Incarnation == 0)
            return ReceiveStatus.IndexPastEnd;
        if (!hasLostEntries)
            Protocol.CommitTo(LogIndex.Min(heartbeat.Commit, Protocol.PossiblyAcknowledgedIndexMax));
        // After a loss, the durable index no longer bounds what this member has committed.
        LogIndex? durableIndex = hasLostEntries ? null : Protocol.DurableIndexToShow;
        if (heartbeat.Round > 0)
            Protocol.Send(Protocol.MessagePool.RentHeartbeatResponse(Protocol.HeaderTo(heartbeat.From), heartbeat.Round, durableIndex));
        if (heartbeat.Quiesce)
            QuiesceOrRespond(heartbeat);
        return hasLostEntries ? ReceiveStatus.IndexPastEnd : ReceiveStatus.Accepted;
    }

    // Quiesces if this member is idle and has applied the whole log. Otherwise it responds, which wakes the leader.
    private void QuiesceOrRespond(Heartbeat heartbeat)
    {
        bool isIdle = _forwardedReads.Count == 0 && _forwardedProposals.IsEmpty;
        if (isIdle && heartbeat.Commit == Protocol.Log.LastIndex && Protocol.IsFullyApplied)
            Protocol.Quiescence.Quiesce();
        else
            Protocol.Send(Protocol.MessagePool.RentHeartbeatResponse(Protocol.HeaderTo(heartbeat.From), round: 0));
    }

    private ReceiveStatus Receive(ReadIndexResponse response)
    {
        if (response.Session != Protocol.Options.Session)
            return ReceiveStatus.Stale;
        // The read index is a committed entry of the leader's term, so a log with that entry matches the leader's up to it (Raft 5.3). A heartbeat
        // would report the commit only after this member's acknowledgement has reached the leader.
        if (Protocol.Log.Contains(new LogPosition(response.Term, response.Index)))
            Protocol.CommitTo(response.Index);
        return ConfirmReads(response.Sequence, response.Index) ? ReceiveStatus.Accepted : ReceiveStatus.Stale;
    }

    private ReceiveStatus Receive(DurabilityReport report)
    {
        _leaderDurableIndex = LogIndex.Max(_leaderDurableIndex, report.Index);
        CommitReportedEntries();
        if (report.Session == Protocol.Options.Session)
            _forwardedReads.HoldResponse(report.Sequence, report.Index);
        return ReceiveStatus.Accepted;
    }

    // An entry of this term is committed once it is durable on the leader and here, because this member has not voted in a later term. An earlier
    // disk of this member may have, and the report may have been meant for that disk.
    private void CommitReportedEntries()
    {
        LogIndex index = LogIndex.Min(_leaderDurableIndex, Protocol.Log.DurableIndex);
        if (index <= Protocol.CommitIndex || Protocol.Log.TermAt(index) != Protocol.Term)
            return;
        if (Protocol.Configurations.ConfigurationAt(index).IncarnationOf(Protocol.Self) == Protocol.Options.Incarnation)
            Protocol.CommitTo(index);
    }

    // Returns false if no read waited for the response.
    private bool ConfirmReads(long sequence, LogIndex readIndex)
    {
        IReadOnlyList<long> confirmedRequestIds = _forwardedReads.TakeIdsCompletedByResponse(sequence);
        foreach (long requestId in confirmedRequestIds)
            Protocol.Outbox.Add(new ReadResult(requestId, ReadOutcome.Confirmed, readIndex));
        return confirmedRequestIds.Count > 0;
    }

    private ReceiveStatus Receive(ProposeResponse response)
    {
        if (response.Session != Protocol.Options.Session)
            return ReceiveStatus.Stale;
        foreach (ref readonly ProposalResult result in response.Results.Span)
        {
            if (_forwardedProposals.TryComplete(result.RequestId))
                Protocol.Outbox.Add(result);
        }
        return ReceiveStatus.Accepted;
    }

    private void DropReads(IReadOnlyList<long> requestIds)
    {
        for (int i = 0; i < requestIds.Count; i++)
            Protocol.Outbox.Add(new ReadResult(requestIds[i], ReadOutcome.Dropped, default));
    }

    private void FailProposals(IReadOnlyList<long> requestIds, ProposeStatus status)
    {
        for (int i = 0; i < requestIds.Count; i++)
            Protocol.Outbox.Add(new ProposalResult(requestIds[i], status, default, Protocol.Leader));
    }
}
