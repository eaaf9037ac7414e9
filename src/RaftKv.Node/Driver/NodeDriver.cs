using RaftKv.Node.Driver.Attestation;
using RaftKv.Node.Driver.Autopilot;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.Shutdown;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Notices;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Runs one member without any threads. Inputs go to <see cref="Handle"/>, and <see cref="Pump"/> dispatches the resulting work to the log, the
/// transport and the state machine. Production and the simulator run the same code.
/// </summary>
/// <remarks>
/// Not thread-safe. Safety does not depend on which thread runs the work: votes and acknowledgements travel inside the <see cref="Ready"/> passed to
/// <see cref="ILogSink.Persist"/>, and are sent only after its write is durable.
/// </remarks>
internal sealed class NodeDriver
{
    // Larger than any election timeout.
    private const int CampaignTicksMax = 100_000;

    private readonly RaftCore _core;
    private readonly DriverState _state;
    private readonly MemberLifecycle _lifecycle;
    private readonly DriverContext _context;
    private readonly MembershipManager _membership;
    private readonly StartupElectionTrigger _startupElection;
    private readonly SnapshotAndRetentionCoordinator _snapshots;
    private readonly StateDivergenceDetector _divergence;
    private readonly PendingNodeRequests _requests;
    private readonly AvailabilityWarningTracker _warnings;
    private readonly MemberAutopilot _autopilot;
    private readonly ClusterShutdownCoordinator _shutdown;
    private readonly FormerWitnessCoordinator _formerWitness;
    private readonly ServingExecutor _executor;
    private readonly ServingMonitor _monitor;
    private readonly MemberStopCoordinator _stopCoordinator;
    private readonly RaftReadyDispatcher _readyDispatcher;
    private readonly ReadinessTracker _readiness;
    private readonly SplitBrainCoordinator? _splitBrain;

    // Null if the transport retains messages after Send returns.
    private readonly InFlightReadyTracker? _inFlightReadies;

    // Reported at the next tick, to avoid a loop: the core reacts with a message, which a full queue would drop and report again immediately.
    private readonly SortedSet<NodeId> _unreachablePeers = [];

    // Whether a tick has reviewed the member since the last pump, and only routine inputs have followed.
    private bool _isReviewed;

    /// <summary>Connects a core to its log, state machine, transport and observer. Call <see cref="Start"/> next.</summary>
    public NodeDriver(
        NodeDriverOptions options, RaftCore core, ILogSink log, IApplySink machine, ITransport transport, INodeObserver observer)
    {
        RaftStatus initialStatus = core.Status;
        (_core, _state) = (core, new DriverState(initialStatus));
        _context = new DriverContext(options, core, log, machine, transport, observer, _state);
        _lifecycle = _context.Lifecycle;
        _membership = new MembershipManager(_context, initialStatus);
        _startupElection = new StartupElectionTrigger(_context, core.Term);
        _snapshots = new SnapshotAndRetentionCoordinator(_context, initialStatus);
        _divergence = new StateDivergenceDetector(_context, initialStatus.Configuration);
        _requests = new PendingNodeRequests(_context);
        _warnings = new AvailabilityWarningTracker(_context);
        _autopilot = new MemberAutopilot(_context, _requests.LeadershipTransfers, _membership, _warnings);
        _shutdown = new ClusterShutdownCoordinator(_context, _membership, _requests);
        _formerWitness = new FormerWitnessCoordinator(_context, _membership, _requests.CatchUpTracker, _autopilot);
        _splitBrain = options.SplitBrain is { } records ? new SplitBrainCoordinator(_context, _membership, records) : null;
        _executor = new ServingExecutor(_context, _requests, _membership, _snapshots, _divergence, _formerWitness);
        _monitor = new ServingMonitor(_context, _executor, _splitBrain, _divergence, _snapshots, _formerWitness);
        _stopCoordinator = new MemberStopCoordinator(_context, _executor, _requests, _membership, _autopilot, _shutdown);
        _readiness = new ReadinessTracker(_context, _monitor, _executor, _membership, _requests.CatchUpTracker, _autopilot);
        _inFlightReadies = transport.KeepsMessages ? null : new InFlightReadyTracker(core);
        RaftEventDispatcher eventDispatcher = new(_context, _executor, _requests, _membership, _snapshots, _divergence);
        _readyDispatcher =
            new RaftReadyDispatcher(_context, _monitor, _executor, eventDispatcher, _requests, _snapshots, _inFlightReadies, _splitBrain);
    }

    /// <summary>What the member may do now.</summary>
    public ServingDecision Serving => _monitor.Decision;

    /// <inheritdoc cref="DriverState.IsSteady"/>
    public bool IsSteady => _state.IsSteady;

    /// <summary>Why the driver stopped, or null while it runs. A stopped driver rejects requests and ignores all other inputs.</summary>
    public RaftKvException? StopReason => _lifecycle.StopReason;

    /// <summary>
    /// Whether the log is being repaired (<see cref="NodeDriverOptions.Damage"/>). Until that ends, the member rejects requests and takes no part in
    /// Raft.
    /// </summary>
    public bool IsRepairing => _executor.ActiveRepair is { Kind: RepairKind.Log, IsFinished: false };

    /// <summary>
    /// Whether the machine's state is damaged, lacks commands, or differs from the majority's. The member rejects requests until it has installed
    /// another member's state. A damaged log is repaired first.
    /// </summary>
    public bool IsRebuilding => Serving.IsRebuilding;

    /// <inheritdoc cref="RaftNodeStatus.IsPartiallyRestored"/>
    public bool IsPartiallyRestored => _context.Host.PartialRestoreReason is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool IsStateDisputed => _divergence.StatesDifferWithoutMajority;

    /// <summary>
    /// Whether the log repair or state rebuild has finished. This driver then does nothing more, and a new driver with a new session continues from
    /// the repaired log and state.
    /// </summary>
    public bool IsMended => Serving.NextAction == DriverAction.BeReplaced;

    /// <inheritdoc cref="SplitBrainCoordinator.QuestionsList"/>
    public bool QuestionsList => _splitBrain is { QuestionsList: true };

    /// <summary>Why the member is not ready, or null if it is. A ready member has caught up and has its intended role.</summary>
    public string? NotReadyReason => _readiness.GetNotReadyReason();

    /// <summary>The cluster's health as reported by the leader, or null without a leader's report.</summary>
    public ClusterHealth? Health => StopReason is null && _executor.ActiveRepair is null ? _autopilot.Health : null;

    /// <inheritdoc cref="MemberStopCoordinator.HasHandedOverRoles"/>
    public bool HasHandedOverRoles => StopReason is not null || _stopCoordinator.HasHandedOverRoles;

    /// <inheritdoc cref="ReadinessTracker.ElectionStallReason"/>
    public string? ElectionStallReason => _readiness.ElectionStallReason;

    /// <summary>The last entry the machine has applied.</summary>
    public LogIndex Applied => _state.AppliedIndex;

    /// <summary>The log format that is active: that of the last configuration known to be committed here.</summary>
    public LogFormat ActiveFormat => _membership.FormatTracker.ActiveFormat;

    /// <summary>The known leader, if any.</summary>
    public NodeId Leader => _state.Leader;

    /// <summary>This member's Raft role.</summary>
    public Role Role => _state.Role;

    /// <inheritdoc cref="NodeDriverOptions.Incarnation"/>
    public long Incarnation => _context.Options.Incarnation;

    /// <summary>The current term.</summary>
    public Term Term => _core.Term;

    /// <summary>The last entry known to be committed.</summary>
    public LogIndex Commit => _core.Commit;

    /// <summary>The number of this node's pending proposals.</summary>
    public int PendingProposals => _requests.IsInUse ? _requests.Proposals.Count : 0;

    /// <summary>Whether a proposal has used more than half of its timeout, because of overload or because no leader accepts it.</summary>
    public bool IsBehind => _requests.Proposals.IsBacklogged(_state.CurrentTick);

    /// <summary>Whether the leader's entries queue on their way to this member for more than a tenth of the request timeout.</summary>
    public bool IsLeaderLinkCongested => _requests.HeartbeatCopies.RecentLagTicks > Math.Max(2, _context.Options.RequestTicks / 10);

    /// <summary>The number of this node's pending reads.</summary>
    public int PendingReads => _requests.IsInUse ? _requests.Reads.Count : 0;

    /// <summary>
    /// Whether the group is quiesced (<see cref="RaftStatus.IsQuiesced"/>) and has no pending work. Ticks may then be delayed and batched, but must
    /// be delivered before any other input.
    /// </summary>
    public bool IsAtRest => _state.IsQuiesced && HasNoPendingWork;

    /// <summary>Whether the core has something to send, write, apply or report.</summary>
    public bool HasOutput => _core.HasReady;

    /// <summary>Whether the driver runs, and no request, stop, installation or rebuild is in progress.</summary>
    public bool HasNoPendingWork => _requests.IsIdle && (IsSteady || IsSettled);

    /// <inheritdoc cref="RaftCore.IsWaitingForWrite"/>
    public bool IsWaitingForWrite => _core.IsWaitingForWrite;

    /// <inheritdoc cref="RaftCore.IsLeaderWithoutReads"/>
    public bool IsLeaderWithoutReads => _core.IsLeaderWithoutReads;

    /// <inheritdoc cref="RaftCore.AsIdleFollower"/>
    public IdleFollower? AsIdleFollower => _core.AsIdleFollower;

    /// <inheritdoc cref="RaftCore.LogEnd"/>
    public (LogIndex Last, LogIndex Durable) LogEnd => _core.LogEnd;

    /// <inheritdoc cref="RaftCore.UnwrittenBytes"/>
    public long UnwrittenBytes => _core.UnwrittenBytes;

    /// <inheritdoc cref="RaftCore.HeldBytes"/>
    public long HeldBytes => _core.HeldBytes;

    /// <inheritdoc cref="RaftCore.IsHeldBack"/>
    public bool IsHeldBack => _core.IsHeldBack;

    /// <summary>The core's status. Each call allocates.</summary>
    public RaftStatus Status => _core.Status;

    private bool IsSettled => _unreachablePeers.Count == 0 && _membership.PendingRequestCount == 0 && _requests.LeadershipTransfers.PendingCount == 0
        && _context.Options.WitnessEraser is not { IsErasing: true } && Serving.IsSettled;

    private bool IsHalfOrFullElectionTimeout =>
        _state.CurrentTick % _context.Options.ElectionTicks is var ticks && (ticks == 0 || ticks == _context.Options.ElectionTicks / 2);

    /// <inheritdoc cref="RaftCore.ShareMemory"/>
    public void ShareMemory(CorePools pools) => _core.ShareMemory(pools);

    /// <inheritdoc cref="RaftCore.Limit"/>
    public void Limit(in EntryLimits limits) => _core.Limit(in limits);

    /// <summary>Begins a repair if the log or the state needs one, and otherwise the election of a sole voter.</summary>
    public void Start()
    {
        if (_membership.Configuration.Members().Length == 1)
            TryEndWaitForPeers();
        _context.Host.OnMembersChanged(_membership.Configuration);
        if (_executor.StopIfFormatUnsupported(_membership.Configuration))
            return;
        _executor.BeginInitialRepair();
        CampaignIfSoleVoter();
    }

    /// <summary>Handles one input. The resulting work is dispatched by the next <see cref="Pump"/>.</summary>
    public void Handle(NodeInput input)
    {
        if (input is not (MessagesInput or TickInput or PersistedInput or AppliedInput or ProposalInput or ReadInput))
            (_state.IsSteady, _isReviewed) = (false, false);
        ServingDecision serving = Serving;
        if (TryRefuse(input, serving) || serving.NextAction == DriverAction.None || TryHandleLifecycleInput(input))
            return;
        if (_splitBrain is not null && _splitBrain.Intercept(input, out Finding finding))
            HandleIntercepted(input, finding);
        else if (_executor.ActiveRepair is not { } repair)
            HandleWhileRunning(input, serving);
        else if (input is not StateFetchedInput fetched || !_executor.StopIfFormatUnsupported(fetched.Description.Configuration))
            _executor.ActOn(repair.Handle(input));
    }

    /// <summary>Dispatches all work that results from the inputs so far. The caller then flushes the transport.</summary>
    public void Pump()
    {
        if (StopReason is not null)
            return;
        if (!IsSteady)
        {
            _stopCoordinator.AdvanceClusterShutdown();
            if (TryEndWaitForPeers() && _context.Options.Damage.IsNone)
                CampaignIfSoleVoter();
        }
        ServingDecision serving = Serving;
        if (!serving.RunsCore)
            return;
        do
        {
            _requests.SubmitToCore(serving);
            for (; serving.RunsCore && _core.HasReady; serving = Serving)
                _readyDispatcher.Dispatch(_core.TakeReady());
            if (serving.NextAction == DriverAction.AwaitInstallation)
                return;
            if (_requests.IsInUse)
                _requests.Proposals.CompleteCommitted(_core);
            if (!IsSteady)
                AdvanceTransitions();
        }
        while (_requests.MustResubmitToCore && StopReason is null);
        if (_inFlightReadies is not null && (_requests.IsInUse || !IsSteady) && StopReason is null && !_core.HasReady)
            _requests.Proposals.RecycleCommandBuffers(_core, _inFlightReadies, Applied);
        if (!IsSteady)
            ActOnDecision(serving.NextAction);
        else if (_core.Protocol.Options.Audit)
            Invariant.Check(ServingPolicy.Decide(_monitor.ReadFacts()) == serving);
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    /// <param name="reason">The error for those requests. Each request gets its own write outcome.</param>
    public void Stop(RaftKvException reason) => _executor.Stop(reason);

    private void AdvanceTransitions()
    {
        _requests.CatchUpTracker.UpdateIsCaughtUp();
        _membership.ReportCommittedChanges();
        _requests.MustResubmitToCore |= _membership.AdvanceRequests(_core) && _core.HasReady;
        if (_lifecycle is { IsStopRequested: true, StopReason: null })
            _stopCoordinator.AdvanceGracefulStop();
    }

    private void ActOnDecision(DriverAction action)
    {
        // A removed member stops only here, after its last messages to the others have been dispatched. A leader contacts only members, so
        // a removal that it sends is followed by a new addition.
        if (_membership.IsSelfRemoved(_core.Commit) && (Leader == NodeId.None || Role == Role.Leader))
            Stop(NodeErrorFactory.RemovedFromCluster(_context.Options.Self));
        if (StopReason is null)
            _executor.AfterDispatch(action);
        _state.IsSteady = _isReviewed && IsSettled && !_lifecycle.IsApplicationDrained && !QuestionsList
            && _membership.IsConfigurationCommitted(_core.Commit) && NotReadyReason is null;
        _isReviewed = false;
    }

    private bool TryRefuse(NodeInput input, in ServingDecision serving)
    {
        NotServingReason reason = input switch
        {
            RequestInput => input is MembershipInput ? serving.MembershipChangeRefusal : serving.RequestRefusal,
            StateOpenedInput => serving.SnapshotRefusal,
            _ => NotServingReason.None,
        };
        if (reason == NotServingReason.None)
            return false;
        (input as StateOpenedInput)?.Refuse();
        (input as RequestInput)?.Fail(_executor.CreateRefusal(reason));
        return true;
    }

    private bool TryHandleLifecycleInput(NodeInput input)
    {
        switch (input)
        {
            case FaultInput fault:
                Stop(fault.Reason);
                return true;
            case ApplicationDrainStartedInput drainStarted:
                _stopCoordinator.OnDrainStarted(drainStarted.GraceTicks, drainStarted.DefersHandover);
                return true;
            case ApplicationDrainedInput drainCompleted:
                _stopCoordinator.OnDrained(drainCompleted);
                return true;
            case ShutdownTimeoutInput:
                _shutdown.EndGracePeriod();
                return true;
            default:
                return false;
        }
    }

    private void HandleIntercepted(NodeInput input, Finding finding)
    {
        _executor.ActOn(finding);
        // On a full disk, the record may take for ever.
        if (input is not TickInput || !_splitBrain!.AwaitsRecord)
            return;
        _state.CurrentTick++;
        _requests.FailExpired();
    }

    private bool TryEndWaitForPeers()
    {
        if (_splitBrain is null || !_splitBrain.TryEndWait(out Finding finding))
            return false;
        _executor.ActOn(finding);
        return true;
    }

    private void HandleWhileRunning(NodeInput input, in ServingDecision serving)
    {
        switch (input)
        {
            // Safe to drop during an installation: the report is repeated after the core resumes.
            case PeerGoneInput when !serving.RunsCore:
                break;
            case MessagesInput messagesInput:
                for (int i = 0; i < messagesInput.Messages.Count && StopReason is null; i++)
                    ReceiveRaftMessage(messagesInput.Messages[i], messagesInput.AreUrgentCopies, serving.Participation);
                break;
            case MembershipInput change:
                _membership.AddChangeRequest(change, _state.CurrentTick, _core);
                break;
            case RequestInput request:
                _requests.Add(request);
                break;
            case MembersHeardInput peerInput:
                HandleMembershipAnnouncement(peerInput);
                break;
            case ReportHeardInput peerInput when ShutdownAnnouncement.Decode(peerInput.Report.Span) is { } peerMessage:
                HandleShutdownAnnouncement(peerInput.From, peerMessage);
                break;
            case ReportHeardInput peerInput:
                _autopilot.OnReport(peerInput.From, peerInput.Report.Span);
                break;
            case PersistedInput persistedInput:
                _core.Persisted(persistedInput.ReadyNumber);
                _inFlightReadies?.OnPersisted(persistedInput.ReadyNumber);
                break;
            case TickInput:
                HandleTick(serving.NextAction);
                break;
            case LogReadInput logReadInput:
                _core.LogRead(logReadInput.Range, logReadInput.Entries);
                break;
            case PeerUnreachableInput unreachableInput:
                _unreachablePeers.Add(unreachableInput.Peer);
                _membership.DuplicateBootstrapGuard.MarkUnreachable(unreachableInput.Peer);
                break;
            case PeerGoneInput peerGoneInput:
                _core.ReportGone(peerGoneInput.Peer);
                break;
            case FasterLinksInput trial:
                if (Role == Role.Leader && _context.Options.Links!.HoldsUp(_membership.Configuration))
                    _core.ReportFasterLinks(trial.Links);
                break;
            case BootstrapInput bootstrap:
                if (_core.Bootstrap(bootstrap.InitialConfiguration))
                    CampaignIfSoleVoter();
                break;
            case StopInput:
                _stopCoordinator.RequestGracefulStop();
                break;
            case RepairHeardInput { Notice: var peerMessage } peerInput:
                HandleRepairMessage(peerInput.From, peerMessage);
                break;
            case AppliedInput appliedInput:
                HandleApplied(appliedInput, serving);
                break;
            default:
                HandleStateInput(input);
                break;
        }
    }

    private void HandleStateInput(NodeInput input)
    {
        switch (input)
        {
            case AttestedInput localDigest:
                _executor.ActOn(_divergence.OnLocalDigest(localDigest));
                break;
            case AttestationHeardInput peerInput:
                _executor.ActOn(_divergence.OnPeerDigest(peerInput.From, peerInput.Notice));
                break;
            case MachineInstalledInput installed when _snapshots.DistrustIfMisplaced(installed) is { } mismatch:
                Stop(mismatch);
                break;
            case InstallEndedInput:
                HandleSnapshotInstalled();
                break;
            case StateFetchedInput fetchedSnapshot when _executor.StopIfFormatUnsupported(fetchedSnapshot.Description.Configuration):
                break;
            case StateFetchedInput fetchedSnapshot when _core.ShouldInstallSnapshot(fetchedSnapshot.Description.Position):
                _splitBrain?.Origins.BeforeSnapshotInstall();
                _snapshots.Handle(input);
                break;
            default:
                _snapshots.Handle(input);
                break;
        }
    }

    private void ReceiveRaftMessage(Message message, bool isUrgentCopy, RaftParticipation participation)
    {
        if (!_requests.HeartbeatCopies.Accepts(message, isUrgentCopy))
            return;
        if (participation == RaftParticipation.HeartbeatsOnly)
        {
            _snapshots.ReceiveWhileInstalling(message);
            return;
        }
        if (!PassesGuards(message))
            return;
        _membership.OnMessageFrom(message.From);
        _requests.CatchUpTracker.OnMessage(message);
        bool mayLackLeaseReads = _context.Host.MayLackLeaseReads(message.From);
        _core.Receive(message);
        if (mayLackLeaseReads || _context.Transport.HasPeerWithoutLeaseReads)
            _core.EndLease();
    }

    private bool PassesGuards(Message message)
    {
        if (_splitBrain?.MayReceive(message) == false)
            return false;
        if (!_context.HasDataGap)
            return true;
        _executor.ActOn(_formerWitness.Observe(message));
        return Serving.MayVote;
    }

    private void HandleMembershipAnnouncement(MembersHeardInput peerInput)
    {
        if (_membership.OnAnnouncement(peerInput.From, peerInput.Notice))
            Stop(NodeErrorFactory.RemovedFromCluster(_context.Options.Self));
        else if (_membership.ShouldReportNotAdmitted(peerInput.Notice))
            _context.Observer.NotAdmitted(peerInput.Notice.Configuration);
    }

    private void HandleShutdownAnnouncement(NodeId from, ShutdownAnnouncement announcement)
    {
        _shutdown.OnAnnouncement(from, announcement);
        if (announcement.Phase != ShutdownPhase.Running)
            _warnings.OnStopAnnounced(from);
    }

    // Loading all parts of a thousand drivers at every tick would cost more than their work. A steady member's parts have no urgent deadlines.
    private void HandleTick(DriverAction nextAction)
    {
        _state.CurrentTick++;
        if (IsSteady && _context.Options.SharesHost && !IsHalfOrFullElectionTimeout)
        {
            _core.Tick();
            _requests.Tick();
            return;
        }
        (_state.IsSteady, _isReviewed) = (false, true);
        Review(nextAction);
    }

    private void Review(DriverAction nextAction)
    {
        _shutdown.Tick();
        if (nextAction == DriverAction.AwaitInstallation)
        {
            _requests.FailExpired();
            return;
        }
        // Enumerating a sorted set allocates, even if it is empty.
        for (; _unreachablePeers.Count > 0; _unreachablePeers.Remove(_unreachablePeers.Min))
            _core.ReportUnreachable(_unreachablePeers.Min);
        _membership.FormatTracker.Tick(_core, _context.Transport);
        _membership.DuplicateBootstrapGuard.Tick();
        _core.Tick();
        if (Role == Role.Leader && !_state.IsQuiesced && IsHalfOrFullElectionTimeout)
            _context.Options.Links?.Watch(_membership.Configuration);
        _startupElection.Tick();
        _requests.Tick();
        _readiness.Tick();
        _requests.LeadershipTransfers.Tick(_state.CurrentTick, _core);
        _executor.ActOn(_divergence.CheckForDamage(_membership.Configuration));
        if (nextAction == DriverAction.TransferLeadership)
            _requests.LeadershipTransfers.AttemptTransfer(_core);
        _divergence.Tick(ActiveFormat);
        _membership.Tick(_state.CurrentTick, _core, _context.Transport);
        _autopilot.Tick();
        _warnings.Tick(_autopilot.Health);
        _snapshots.Tick();
        _executor.ActOn(_formerWitness.Tick());
    }

    private void HandleApplied(AppliedInput appliedInput, in ServingDecision serving)
    {
        Invariant.Check(appliedInput.Through.Index > _state.AppliedIndex);
        _state.AppliedIndex = appliedInput.Through.Index;
        _state.IsSteady &= !IsPartiallyRestored;
        _core.Applied(_state.AppliedIndex);
        _requests.OnApplied(appliedInput, serving);
    }

    private void HandleSnapshotInstalled()
    {
        _splitBrain?.Origins.OnSnapshotInstalled();
        _snapshots.CompleteInstall();
        _divergence.OnStateReplaced();
        _requests.OnSnapshotInstalled(Serving);
    }

    // Repair requests are dropped while a snapshot replaces the log; the sender retries. A leader also marks the sender unreachable, so that a
    // quiesced group wakes and the sender sees that there is a leader.
    private void HandleRepairMessage(NodeId from, RepairNotice repairMessage)
    {
        _membership.OnMessageFrom(from);
        if (repairMessage is RepairAsk refused && Serving.IsFormerWitness)
            _context.Transport.SendRepair(from, new RepairAnswer(refused.Group, refused.Hole, default));
        else if (repairMessage is RepairAsk request && !_snapshots.IsInstalling)
            _context.LogSink.Serve(from, request);
        if (Role == Role.Leader)
            _unreachablePeers.Add(from);
    }

    // A sole voter campaigns immediately. The election timeout only gives a current leader time to make contact, and there can be no such leader.
    private void CampaignIfSoleVoter()
    {
        if (_core.Status.Configuration is not { Voters: [var voter], IsJoint: false } || voter != _context.Options.Self || !Serving.MayLead)
            return;
        for (int ticks = 0; _core.Role == Role.Follower && ticks < CampaignTicksMax; ticks++)
            _core.Tick();
    }
}
