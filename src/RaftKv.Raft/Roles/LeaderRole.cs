using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>The leader, which appends, replicates and commits entries, and confirms reads.</summary>
internal sealed class LeaderRole : RaftRoleBase
{
    private readonly LogReplicator _replicator;
    private readonly DurabilityReporter _reporter;
    private readonly ReadIndexCoordinator _readCoordinator;
    private readonly LeaderMembershipManager _membership;
    private readonly LeadershipTransfer _leadershipTransfer;
    private readonly SlowLeaderPolicy _slowLeaderPolicy;
    private readonly ProposalDeduplicator _deduplicator;
    private int _ticksSinceHeartbeat;
    private int _ticksSinceQuorumCheck;

    public LeaderRole(Protocol protocol)
        : base(protocol)
    {
        _deduplicator = protocol.Deduplicator = new ProposalDeduplicator();
        _replicator = new LogReplicator(protocol);
        _membership = new LeaderMembershipManager(protocol, _replicator);
        _leadershipTransfer = new LeadershipTransfer(protocol, _replicator);
        _slowLeaderPolicy = new SlowLeaderPolicy(protocol, _replicator);
        _reporter = new DurabilityReporter(protocol, _replicator);
        _readCoordinator = new ReadIndexCoordinator(protocol, _replicator, _leadershipTransfer, _reporter);
    }

    public override Role Kind => Role.Leader;

    public override bool HasRecentLeaderContact => Protocol.Options.CheckQuorum;

    public override bool AwaitsWriteForReport => _reporter.HasUnreportedEntries;

    public LogReplicator Replicator => _replicator;

    public bool MayServeLeaseReads => _readCoordinator.MayServeLeaseReads;

    public bool HasPendingReads => !_readCoordinator.IsIdle;

    public void RevokeLease() => _readCoordinator.RevokeLease();

    /// <inheritdoc cref="RaftCore.ReportFasterLinks"/>
    public void OnFasterLinks(IReadOnlySet<(NodeId From, NodeId To)> links)
    {
        Protocol.Quiescence.RecordActivity();
        _slowLeaderPolicy.OnFasterLinks(links);
    }

    public override void Enter()
    {
        // Without this, a failover that needs a witness would wait for the former leader a second time.
        _replicator.FindPeer(Protocol.LastUnreachableLeader)?.DownDetector.MarkUnreachable();

        // A new leader learns which earlier entries are committed only by committing an entry of its own term (Raft 5.4.2, 8). If the initial
        // configuration is not in the log and this build supports several formats, that entry carries the configuration. Every member then knows the
        // format before it reads a command.
        if (Protocol.Configurations.CurrentEntryIndex == LogIndex.Zero && Protocol.Options.Formats.Max != LogFormat.First)
            Append(EntryKind.Configuration, ConfigurationCodec.Encode(Protocol.Configuration));
        else
            Append(EntryKind.Noop, default);
    }

    public override void Leave() => _readCoordinator.DropPendingReads();

    // Sends a heartbeat round after quiescence. It wakes the peers that quiesced, and shows which peers are still reachable.
    public override void OnWakeFromQuiescence()
    {
        _ticksSinceHeartbeat = 0;
        _ticksSinceQuorumCheck = 0;
        foreach (PeerProgress peer in _replicator.Peers)
            (peer.LastContactTick, peer.HasRespondedSinceElectionOrWake) = (Protocol.CurrentTick, false);
        _readCoordinator.StartHeartbeatRound();
    }

    public override void OnConfigurationChanged()
    {
        _replicator.SyncPeersWithConfiguration();
        _reporter.OnConfigurationChanged();
        _membership.OnConfigurationChanged();
        _leadershipTransfer.OnConfigurationChanged();
    }

    public override void OnPeerFormatsChanged() => _membership.OnPeerFormatsChanged();

    public override void OnDiskLost(NodeId node, long incarnation) => _membership.OnDiskLost(node, incarnation);

    public override void Tick()
    {
        _replicator.Tick();
        HandOverIfBehind();
        if (Protocol.Role != this)
            return;
        if (++_ticksSinceQuorumCheck >= Protocol.Options.ElectionTicks)
        {
            _ticksSinceQuorumCheck = 0;
            if (!_replicator.CheckQuorumAndResetActivity() && Protocol.Options.CheckQuorum && !IsSoleVoterAddingWitness())
            {
                Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
                return;
            }
        }
        _membership.Tick();
        _leadershipTransfer.Tick();
        if (++_ticksSinceHeartbeat < Protocol.Options.HeartbeatTicks)
            return;
        _ticksSinceHeartbeat = 0;
        _reporter.OnHeartbeatInterval(_readCoordinator.HeartbeatRound);
        _replicator.ProbeStalledPeers();
        if (MayQuiesce())
            QuiesceGroup();
        else
            _readCoordinator.StartHeartbeatRound();
    }

    public override void OnPersisted() => Protocol.CommitTo(_replicator.ComputeCommitIndex());

    public override void EmitPendingOutput()
    {
        _readCoordinator.CompleteReadsAwaitingCommit();
        _readCoordinator.StartRoundForWaitingReads();
        if (!_leadershipTransfer.IsInProgress)
            _membership.StartAutomaticChangeIfDue();
        _replicator.SendPendingAppends();
        _reporter.SendDueReports();
        _leadershipTransfer.SendTimeoutNowIfDue();
        if (_membership.IsLeaderRemoved)
            StepDown(_leadershipTransfer.FindBestTarget());
    }

    public override ProposeResult Propose(ReadOnlySpan<Proposal> proposals)
    {
        ProposeStatus status = CheckProposalAdmission(proposals);
        if (status != ProposeStatus.Appended)
            return new ProposeResult(status, default, Protocol.Self);
        LogPosition firstPosition = new(Protocol.Term, Protocol.Log.LastIndex.Next);
        foreach (ref readonly Proposal proposal in proposals)
            Append(EntryKind.Command, proposal.Payload);
        return new ProposeResult(ProposeStatus.Appended, firstPosition, Protocol.Self);
    }

    public override ChangeResult ChangeMembership(ReadOnlySpan<MemberChange> changes, ChangeMode mode) =>
        _leadershipTransfer.IsInProgress
            ? new ChangeResult(ChangeStatus.Transferring, ChangeError.None, default, Protocol.Self)
            : _membership.ChangeMembership(changes, mode);

    public override ChangeResult LeaveJoint() =>
        _leadershipTransfer.IsInProgress
            ? new ChangeResult(ChangeStatus.Transferring, ChangeError.None, default, Protocol.Self)
            : _membership.LeaveJoint();

    public override ChangeResult RaiseLogFormat() =>
        _leadershipTransfer.IsInProgress
            ? new ChangeResult(ChangeStatus.Transferring, ChangeError.None, default, Protocol.Self)
            : _membership.RaiseLogFormat();

    public override CampaignStatus CampaignNow() => CampaignStatus.LeadsAlready;

    public override TransferStatus TransferLeadership(NodeId target) => _leadershipTransfer.Start(target);

    public override TransferCancelStatus CancelLeadershipTransfer() => _leadershipTransfer.Cancel();

    public override ReadStatus RequestReadIndex(long requestId) =>
        _readCoordinator.AddRead(new LeaderReadRequest(Protocol.Self, Protocol.Options.Session, requestId));

    public override void OnLogRead(LogRange range, ReadOnlyMemory<Entry> entries) => _replicator.OnLogRead(range, entries);

    public override ReceiveStatus Receive(Message message)
    {
        switch (message.Kind)
        {
            case MessageKind.ReadIndexRequest:
                return _readCoordinator.AddForwardedReads((ReadIndexRequest)message) == ReadStatus.Waiting
                    ? ReceiveStatus.Accepted
                    : ReceiveStatus.NotForThisRole;
            case MessageKind.ProposeRequest:
                return Receive((ProposeRequest)message);
            case MessageKind.TransferRequest:
                return TransferLeadership(((TransferRequest)message).Target) == TransferStatus.Started
                    ? ReceiveStatus.Accepted
                    : ReceiveStatus.NotForThisRole;
            case MessageKind.AppendRequest or MessageKind.Heartbeat or MessageKind.SnapshotOffer:
                return ReceiveStatus.Malformed;                                 // a term has only one leader (Raft 5.2)
            default:
                break;
        }
        PeerProgress? peer = _replicator.FindPeer(message.From);
        if (peer is null)
            return ReceiveStatus.UnknownSender;
        (peer.LastContactTick, peer.HasRespondedSinceElectionOrWake) = (Protocol.CurrentTick, true);
        peer.DownDetector.OnResponse();
        if (peer.Incarnation != message.Incarnation)
        {
            peer.Incarnation = message.Incarnation;
            _membership.OnIncarnationReported();
        }
        return message.Kind switch
        {
            MessageKind.AppendResponse => Receive(peer, (AppendResponse)message),
            MessageKind.AppendRejection => Receive(peer, (AppendRejection)message),
            MessageKind.SnapshotReport => ReceiveSnapshotReport(peer, (SnapshotReport)message),
            MessageKind.HeartbeatResponse => Receive(peer, (HeartbeatResponse)message),
            _ => ReceiveStatus.NotForThisRole,
        };
    }

    private bool MayQuiesce() =>
        Protocol.Quiescence.IsQuiesceDue
        && Protocol.IsFullyApplied
        && Protocol.HasCommittedInTerm
        && !_leadershipTransfer.IsInProgress
        && _readCoordinator.IsIdle
        && _membership.IsIdle
        && _replicator.AreAllPeersCaughtUp;

    // Quiesces the group. The lease ends, because no heartbeats will renew it.
    private void QuiesceGroup()
    {
        _readCoordinator.RevokeLease();
        _replicator.BroadcastQuiesce();
        Protocol.Quiescence.Quiesce();
    }

    private void HandOverIfBehind()
    {
        if ((_leadershipTransfer.SkipsBacklog && !Protocol.IsDiskStuck) || _slowLeaderPolicy.FindSuccessor() is not { } successor)
            return;
        Protocol.Outbox.Add(Protocol.IsDiskStuck ? new DiskStuck { Term = Protocol.Term } : new LinksSlow { Term = Protocol.Term });
        _leadershipTransfer.StartWithoutBacklog(successor);
        // If the successor does not campaign, the others time out. Behind a backlog they would not, so a leader with slow links stays until then.
        if (Protocol.IsDiskStuck)
            StepDown(successor);
    }

    // Steps down. A successor that has the whole log is told to campaign, which saves an election timeout (thesis 3.10).
    private void StepDown(NodeId? successor)
    {
        if (successor is { } target)
            _leadershipTransfer.Start(target);
        _leadershipTransfer.SendTimeoutNowIfDue();
        Protocol.TransitionTo(Role.Follower, Protocol.Term, NodeId.None);
    }

    private ReceiveStatus Receive(PeerProgress peer, AppendResponse response)
    {
        if (response.Match > Protocol.Log.LastIndex)
            return ReceiveStatus.IndexPastEnd;
        peer.IsActiveSinceQuorumCheck = true;
        if (_replicator.OnAcknowledged(peer, response.Match) && response.Match > Protocol.CommitIndex)
            Protocol.CommitTo(_replicator.ComputeCommitIndex());
        // A successor may be level with a witness only until the next entry, which can arrive before the next tick.
        if (Protocol.Configuration.Witnesses.Length > 0)
            HandOverIfBehind();
        return ReceiveStatus.Accepted;
    }

    private ReceiveStatus Receive(PeerProgress peer, AppendRejection rejection)
    {
        peer.IsActiveSinceQuorumCheck = true;
        LogIndex matchHint = Protocol.Log.LastPossibleMatch(rejection.Hint).Index;
        return peer.OnRejected(rejection.Previous, matchHint) ? ReceiveStatus.Accepted : ReceiveStatus.Stale;
    }

    private ReceiveStatus Receive(PeerProgress peer, HeartbeatResponse response)
    {
        if (response.Round > _readCoordinator.HeartbeatRound)
            return ReceiveStatus.Malformed;
        peer.IsActiveSinceQuorumCheck = true;
        peer.AcknowledgedHeartbeatRound = Math.Max(peer.AcknowledgedHeartbeatRound, response.Round);
        if (response.Durable is { } durableIndex && response.Round > peer.ShownDurable.Round)
            peer.ShownDurable = (response.Round, durableIndex);
        _readCoordinator.CompleteConfirmedReads();
        return ReceiveStatus.Accepted;
    }

    private static ReceiveStatus ReceiveSnapshotReport(PeerProgress peer, SnapshotReport report)
    {
        peer.IsActiveSinceQuorumCheck = true;
        if (peer.State != PeerState.Snapshot)
            return ReceiveStatus.Stale;
        // If the transfer failed, the next heartbeat repeats the offer, as it does when no report arrives.
        peer.HeartbeatsSinceSnapshotReport = 0;
        peer.HasFailedToFetchState |= report.Failed;
        return ReceiveStatus.Accepted;
    }

    private ReceiveStatus Receive(ProposeRequest request)
    {
        ReadOnlySpan<Proposal> proposals = request.Proposals.Span;
        List<ProposalResult> results = new(proposals.Length);
        for (int i = 0; i < proposals.Length; i++)
        {
            // Record rejected proposals too. A duplicate must not be appended later, because the proposer may retry under a new ID.
            ReadOnlySpan<Proposal> singleProposal = proposals.Slice(i, 1);
            ProposeStatus status = CheckProposalAdmission(singleProposal);
            if (status == ProposeStatus.Appended && Protocol.Options.AdmitsForwardedProposal?.Invoke(singleProposal[0].Payload) == false)
                status = ProposeStatus.Busy;
            if (!_deduplicator.TryMarkSeen(request.From, request.Session, singleProposal[0].RequestId))
                continue;
            LogPosition position = status == ProposeStatus.Appended ? Append(EntryKind.Command, singleProposal[0].Payload) : default;
            if (status == ProposeStatus.Appended)
                _reporter.OnForwarded(request.From, position.Index);
            results.Add(new ProposalResult(singleProposal[0].RequestId, status, position, Protocol.Self));
        }
        if (results.Count == 0)
            return ReceiveStatus.Stale;
        Protocol.Send(new ProposeResponse
        {
            Header = Protocol.HeaderTo(request.From),
            Session = request.Session,
            Results = results.ToArray(),
        });
        return ReceiveStatus.Accepted;
    }

    private ProposeStatus CheckProposalAdmission(ReadOnlySpan<Proposal> proposals)
    {
        if (_leadershipTransfer.IsInProgress)
            return ProposeStatus.Transferring;
        foreach (ref readonly Proposal proposal in proposals)
        {
            if (proposal.Payload.Length > Protocol.Options.EntryBytesMax)
                return ProposeStatus.TooLarge;
        }
        bool isBacklogFull = Protocol.IsWriteBacklogFull || Protocol.Log.UncommittedBytes >= Protocol.Options.UncommittedBytesMax;
        return isBacklogFull ? ProposeStatus.Busy : ProposeStatus.Appended;
    }

    // No other member can be elected, and the witness votes only once it has the log. If this leader stepped down, nobody would ever send that log.
    // Test: A_sole_voter_continues_when_its_new_witness_starts_late.
    private bool IsSoleVoterAddingWitness() =>
        Protocol.Configuration is { Voters: [var first, var second] } next && (next.IsWitness(first) || next.IsWitness(second))
        && next.Voters.Contains(Protocol.Self)
        && Protocol.Configurations.ConfigurationAt(Protocol.CommitIndex) is { IsJoint: false, Voters: [var voter] } && voter == Protocol.Self;

    private LogPosition Append(EntryKind kind, ReadOnlyMemory<byte> payload)
    {
        LogPosition position = new(Protocol.Term, Protocol.Log.LastIndex.Next);
        Protocol.Append(new Entry(position, kind, payload));
        return position;
    }
}
