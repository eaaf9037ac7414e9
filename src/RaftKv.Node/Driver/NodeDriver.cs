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
    private readonly DriverContext _context;
    private readonly DriverComponents _components;
    private readonly MemberStopCoordinator _stopCoordinator;
    private readonly RepairCoordinator _repairCoordinator;
    private readonly FormerWitnessCoordinator _formerWitness;
    private readonly RaftReadyDispatcher _readyDispatcher;
    private readonly ReadinessTracker _readiness;
    private readonly SplitBrainCoordinator? _splitBrain;

    // Null if the transport retains messages after Send returns.
    private readonly InFlightReadyTracker? _inFlightReadies;

    // Reported at the next tick, to avoid a loop: the core reacts with a message, which a full queue would drop and report again immediately.
    private readonly SortedSet<NodeId> _unreachablePeers = [];

    /// <summary>Connects a core to its log, state machine, transport and observer.</summary>
    public NodeDriver(
        NodeDriverOptions options, RaftCore core, ILogSink log, IApplySink machine, ITransport transport, INodeObserver observer)
    {
        ArgumentNullException.ThrowIfNull(options);
        RaftStatus initialStatus = core.Status;
        (_core, _state) = (core, new DriverState(initialStatus));
        _context = new DriverContext(options, core, log, machine, transport, observer, _state);
        _components = new DriverComponents(_context, initialStatus);
        _stopCoordinator = new MemberStopCoordinator(_context, _components);
        _repairCoordinator = new RepairCoordinator(_context, _components, _stopCoordinator);
        _formerWitness = new FormerWitnessCoordinator(_context, _components, _stopCoordinator);
        _readiness = new ReadinessTracker(_context, _components, _stopCoordinator, _formerWitness);
        _inFlightReadies = transport.KeepsMessages ? null : new InFlightReadyTracker(core);
        _splitBrain = options.Integrity.SplitBrain is { } records
            ? new SplitBrainCoordinator(_context, _components, _stopCoordinator, records)
            : null;
        _readyDispatcher = new RaftReadyDispatcher(_context, _components, _inFlightReadies, _stopCoordinator, _splitBrain);
        options.MembersChanged?.Invoke(initialStatus.Configuration);
        if (!_stopCoordinator.StopIfFormatUnsupported(initialStatus.Configuration) && !_repairCoordinator.StartIfNeeded(initialStatus.Configuration)
            && !IsWaitingForPeers)
            CampaignIfSoleVoter(initialStatus);
    }

    /// <summary>Why the driver stopped, or null while it runs. A stopped driver rejects requests and ignores all other inputs.</summary>
    public RaftKvException? StopReason => _stopCoordinator.StopReason;

    /// <summary>
    /// Whether the log is being repaired (<see cref="NodeDriverOptions.Damage"/>). Until that ends, the member rejects requests and takes no part in
    /// Raft.
    /// </summary>
    public bool IsRepairing => _repairCoordinator.IsRepairingLog;

    /// <summary>
    /// Whether the machine's state is damaged, lacks commands, or differs from the majority's. The member rejects requests until it has installed
    /// another member's state. A damaged log is repaired first.
    /// </summary>
    public bool IsRebuilding => _repairCoordinator.IsRebuildingState || _formerWitness.IsFormerWitness;

    /// <inheritdoc cref="RaftNodeStatus.IsPartiallyRestored"/>
    internal bool IsPartiallyRestored => _context.Options.Integrity.GetPartialRestoreReason?.Invoke() is not null;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool IsStateDisputed => _components.DivergenceDetector.StatesDifferWithoutMajority;

    /// <summary>
    /// Whether the log repair or state rebuild has finished. This driver then does nothing more, and a new driver with a new session continues from
    /// the repaired log and state.
    /// </summary>
    public bool IsMended => (_repairCoordinator.IsFinished || _splitBrain is { NeedsNewDriver: true }) && StopReason is null;

    /// <inheritdoc cref="SplitBrainCoordinator.QuestionsList"/>
    internal bool QuestionsList => _splitBrain is { QuestionsList: true };

    private bool IsWaitingForPeers => _splitBrain is { IsWaiting: true };

    /// <summary>Why the member is not ready, or null if it is. A ready member has caught up and has its intended role.</summary>
    public string? NotReadyReason => _readiness.GetNotReadyReason();

    /// <summary>The cluster's health as reported by the leader, or null without a leader's report.</summary>
    public ClusterHealth? Health => StopReason is null && _components.ActiveRepair is null ? _components.Autopilot.Health : null;

    /// <inheritdoc cref="MemberStopCoordinator.HasHandedOverRoles"/>
    internal bool HasHandedOverRoles => StopReason is not null || _stopCoordinator.HasHandedOverRoles;

    /// <inheritdoc cref="ReadinessTracker.ElectionStallReason"/>
    internal string? ElectionStallReason => _readiness.ElectionStallReason;

    /// <summary>The last entry the machine has applied.</summary>
    public LogIndex Applied => _state.AppliedIndex;

    /// <summary>The log format that is active: that of the last configuration known to be committed here.</summary>
    public LogFormat ActiveFormat => _components.Membership.FormatTracker.ActiveFormat;

    /// <summary>The known leader, if any.</summary>
    public NodeId Leader => _state.Leader;

    /// <summary>This member's Raft role.</summary>
    public Role Role => _state.Role;

    /// <inheritdoc cref="NodeDriverOptions.Incarnation"/>
    internal long Incarnation => _context.Options.Incarnation;

    /// <summary>The current term.</summary>
    public Term Term => _core.Term;

    /// <summary>The last entry known to be committed.</summary>
    public LogIndex Commit => _core.Commit;

    /// <summary>The number of this node's pending proposals.</summary>
    public int PendingProposals => _components.Requests.Proposals.Count;

    /// <summary>Whether a proposal has used more than half of its timeout, because of overload or because no leader accepts it.</summary>
    public bool IsBehind => _components.Requests.Proposals.IsBacklogged(_state.CurrentTick);

    /// <summary>The number of this node's pending reads.</summary>
    public int PendingReads => _components.Requests.Reads.Count;

    /// <summary>
    /// Whether the group is quiesced (<see cref="RaftStatus.IsQuiesced"/>) and has no pending work. Ticks may then be delayed and batched, but must
    /// be delivered before any other input.
    /// </summary>
    public bool IsAtRest => _state.IsQuiesced && HasNoPendingWork;

    /// <summary>Whether the core has something to send, write, apply or report.</summary>
    internal bool HasOutput => _core.HasReady;

    /// <summary>Whether the driver runs, and no request, stop, installation or rebuild is in progress.</summary>
    internal bool HasNoPendingWork =>
        StopReason is null && !_stopCoordinator.IsStopRequested && _unreachablePeers.Count == 0
        && !_components.SnapshotCoordinator.IsInstalling && _context.Options.Erasure.WitnessEraser is not { IsErasing: true }
        && !_stopCoordinator.IsDraining && !IsRebuilding && _components.Requests.Count + _components.Membership.PendingRequestCount == 0;

    /// <inheritdoc cref="RaftCore.UnwrittenBytes"/>
    public long UnwrittenBytes => _core.UnwrittenBytes;

    /// <inheritdoc cref="RaftCore.HeldBytes"/>
    public long HeldBytes => _core.HeldBytes;

    /// <inheritdoc cref="RaftCore.IsHeldBack"/>
    public bool IsHeldBack => _core.IsHeldBack;

    /// <summary>The core's status. Each call allocates.</summary>
    public RaftStatus Status => _core.Status;

    /// <inheritdoc cref="RaftCore.Limit"/>
    public void Limit(in EntryLimits limits) => _core.Limit(in limits);

    /// <summary>Handles one input. The resulting work is dispatched by the next <see cref="Pump"/>.</summary>
    public void Handle(NodeInput input)
    {
        if (StopReason is { } reason)
            _stopCoordinator.RejectInput(input, reason);
        else if (input is FaultInput fault)
            Stop(fault.Reason);
        else if (input is ApplicationDrainStartedInput drainStarted)
            _stopCoordinator.OnDrainStarted(drainStarted.GraceTicks, drainStarted.DefersHandover);
        else if (input is ApplicationDrainedInput drainCompleted)
            _stopCoordinator.OnDrained(drainCompleted);
        else if (input is ShutdownTimeoutInput)
            _components.ShutdownCoordinator.EndGracePeriod();
        else if (_splitBrain?.Intercept(input) == true)
            return;
        else if (_components.ActiveRepair is { } repair)
            _repairCoordinator.HandleInputDuringRepair(input, repair);
        else if (_components.DivergenceDetector.IsStateDivergedOrCorrupt && input is RequestInput or StateOpenedInput)
            _stopCoordinator.RejectInput(input, NodeErrorFactory.RebuildingState());
        else if (_formerWitness.IsFormerWitness && input is RequestInput and not MembershipInput)
            _stopCoordinator.RejectInput(input, NodeErrorFactory.FormerWitness());
        else if ((_stopCoordinator.IsStopRequested || _components.ShutdownCoordinator.RefusesRequests) && input is RequestInput)
            _stopCoordinator.RejectInput(input, NodeErrorFactory.Stopping());
        else
            HandleWhileRunning(input);
    }

    /// <summary>Dispatches all work that results from the inputs so far. The caller then flushes the transport.</summary>
    public void Pump()
    {
        if (StopReason is null)
            _stopCoordinator.AdvanceClusterShutdown();
        if (StopReason is null && _splitBrain?.TryEndWait() == true)
            CampaignIfSoleVoter(_core.Status);
        if (StopReason is not null || _components.SnapshotCoordinator.IsInstalling || _components.ActiveRepair is not null || IsWaitingForPeers)
            return;
        _inFlightReadies?.ReturnCompletedToCore();
        do
        {
            _components.Requests.SubmitToCore();
            while (StopReason is null && !_components.SnapshotCoordinator.IsInstalling && _core.HasReady)
                _readyDispatcher.Dispatch(_core.TakeReady());
            if (_components.SnapshotCoordinator.IsInstalling)
                return;
            _components.Requests.Proposals.CompleteCommitted(_core);
            _components.Requests.CatchUpTracker.UpdateIsCaughtUp();
            _components.Membership.ReportCommittedChanges();
            _components.Requests.MustResubmitToCore |= _components.Membership.AdvanceRequests(_core) && _core.HasReady;
            if (_stopCoordinator.IsStopRequested && StopReason is null)
                _stopCoordinator.AdvanceGracefulStop();
        }
        while (_components.Requests.MustResubmitToCore && StopReason is null);
        if (_inFlightReadies is not null && StopReason is null && !_core.HasReady)
            _components.Requests.Proposals.RecycleCommandBuffers(_core, _inFlightReadies, Applied);
        // A removed member stops only here, after its last messages to the others have been dispatched. A leader contacts only members, so
        // a removal that it sends is followed by a new addition.
        if (_components.Membership.IsSelfRemoved(_core.Commit) && (Leader == NodeId.None || Role == Role.Leader))
            Stop(NodeErrorFactory.RemovedFromCluster(_context.Options.Self));
        _repairCoordinator.RebuildIfUntrusted();
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    /// <param name="reason">The error for those requests. Each request gets its own write outcome.</param>
    public void Stop(RaftKvException reason)
    {
        ArgumentNullException.ThrowIfNull(reason);
        _stopCoordinator.StopImmediately(reason);
    }

    private void HandleWhileRunning(NodeInput input)
    {
        switch (input)
        {
            // Safe to drop during an installation: the report is repeated after the core resumes.
            case PeerGoneInput when _components.SnapshotCoordinator.IsInstalling:
                break;
            case MessagesInput messagesInput:
                for (int i = 0; i < messagesInput.Messages.Count; i++)
                    ReceiveRaftMessage(messagesInput.Messages[i], messagesInput.AreUrgentCopies);
                break;
            case MembershipInput change:
                _components.Membership.AddChangeRequest(change, _state.CurrentTick, _core);
                break;
            case RequestInput request:
                _components.Requests.Add(request);
                break;
            case MembersHeardInput peerInput:
                HandleMembershipAnnouncement(peerInput);
                break;
            case ReportHeardInput peerInput when ShutdownAnnouncement.Decode(peerInput.Report.Span) is { } peerMessage:
                HandleShutdownAnnouncement(peerInput.From, peerMessage);
                break;
            case ReportHeardInput peerInput:
                _components.Autopilot.OnReport(peerInput.From, peerInput.Report.Span);
                break;
            case PersistedInput persistedInput:
                _core.Persisted(persistedInput.ReadyNumber);
                _inFlightReadies?.OnPersisted(persistedInput.ReadyNumber);
                break;
            case TickInput:
                HandleTick();
                break;
            case LogReadInput logReadInput:
                _core.LogRead(logReadInput.Range, logReadInput.Entries);
                break;
            case PeerUnreachableInput unreachableInput:
                _unreachablePeers.Add(unreachableInput.Peer);
                _components.Membership.DuplicateBootstrapGuard.MarkUnreachable(unreachableInput.Peer);
                break;
            case PeerGoneInput peerGoneInput:
                _core.ReportGone(peerGoneInput.Peer);
                break;
            case FasterLinksInput trial:
                if (Role == Role.Leader && _context.Options.Connections.Links!.HoldsUp(_components.Membership.Configuration))
                    _core.ReportFasterLinks(trial.Links);
                break;
            case BootstrapInput bootstrap:
                if (_core.Bootstrap(bootstrap.InitialConfiguration))
                    CampaignIfSoleVoter(_core.Status);
                break;
            case StopInput:
                _stopCoordinator.RequestGracefulStop();
                break;
            case RepairHeardInput { Notice: var peerMessage } peerInput:
                HandleRepairMessage(peerInput.From, peerMessage);
                break;
            case AttestedInput or AttestationHeardInput:
                _repairCoordinator.HandleStateDigest(input);
                break;
            case AppliedInput appliedInput:
                HandleApplied(appliedInput);
                break;
            default:
                HandleSnapshotOrRetentionInput(input);
                break;
        }
    }

    private void HandleSnapshotOrRetentionInput(NodeInput input)
    {
        switch (input)
        {
            case MachineInstalledInput installed when _components.SnapshotCoordinator.DistrustIfMisplaced(installed) is { } mismatch:
                Stop(mismatch);
                break;
            case InstallEndedInput:
                HandleSnapshotInstalled();
                break;
            case StateFetchedInput fetchedSnapshot when _stopCoordinator.StopIfFormatUnsupported(fetchedSnapshot.Description.Configuration):
                break;
            case StateFetchedInput fetchedSnapshot when _core.ShouldInstallSnapshot(fetchedSnapshot.Description.Position):
                _splitBrain?.Origins.BeforeSnapshotInstall();
                _components.SnapshotCoordinator.Handle(input);
                break;
            default:
                _components.SnapshotCoordinator.Handle(input);
                break;
        }
    }

    private void ReceiveRaftMessage(Message message, bool isUrgentCopy)
    {
        if (!_components.Requests.HeartbeatCopies.Accepts(message, isUrgentCopy))
            return;
        if (_components.SnapshotCoordinator.IsInstalling)
        {
            _components.SnapshotCoordinator.ReceiveWhileInstalling(message);
            return;
        }
        if (_splitBrain?.MayReceive(message) == false || _formerWitness.Intercept(message))
            return;
        _components.Membership.OnMessageFrom(message.From);
        _components.Requests.CatchUpTracker.OnMessage(message);
        bool mayLackLeaseReads = _context.Options.Connections.MayLackLeaseReads?.Invoke(message.From) == true;
        _core.Receive(message);
        if (mayLackLeaseReads || _context.Transport.HasPeerWithoutLeaseReads)
            _core.EndLease();
    }

    private void HandleMembershipAnnouncement(MembersHeardInput peerInput)
    {
        if (_components.Membership.OnAnnouncement(peerInput.From, peerInput.Notice))
            Stop(NodeErrorFactory.RemovedFromCluster(_context.Options.Self));
        else if (_components.Membership.ShouldReportNotAdmitted(peerInput.Notice))
            _context.Observer.NotAdmitted(peerInput.Notice.Configuration);
    }

    private void HandleShutdownAnnouncement(NodeId from, ShutdownAnnouncement announcement)
    {
        _components.ShutdownCoordinator.OnAnnouncement(from, announcement);
        if (announcement.Phase != ShutdownPhase.Running)
            _components.Warnings.OnStopAnnounced(from);
    }

    private void HandleTick()
    {
        _state.CurrentTick++;
        _components.ShutdownCoordinator.Tick();
        if (_components.SnapshotCoordinator.IsInstalling)
        {
            _components.Requests.FailExpired();
            return;
        }
        // Enumerating a sorted set allocates, even if it is empty.
        for (; _unreachablePeers.Count > 0; _unreachablePeers.Remove(_unreachablePeers.Min))
            _core.ReportUnreachable(_unreachablePeers.Min);
        _components.Membership.FormatTracker.Tick(_core, _context.Transport);
        _components.Membership.DuplicateBootstrapGuard.Tick();
        _core.Tick();
        if (Role == Role.Leader && !_state.IsQuiesced && _state.CurrentTick % Math.Max(1, _context.Options.ElectionTicks / 2) == 0)
            _context.Options.Connections.Links?.Watch(_components.Membership.Configuration);
        _components.StartupElection.Tick();
        _readiness.Tick();
        _components.Requests.ScheduleRetry();
        _components.Requests.FailExpired();
        _components.Requests.LeadershipTransfers.Tick(_state.CurrentTick, _core);
        _repairCoordinator.CheckForDamage();
        if (_components.DivergenceDetector.IsStateDivergedOrCorrupt)
            _components.Requests.LeadershipTransfers.AttemptTransfer(_core);
        _components.DivergenceDetector.Tick(ActiveFormat);
        _components.Membership.Tick(_state.CurrentTick, _core, _context.Transport);
        _components.Autopilot.Tick();
        _components.Warnings.Tick(_components.Autopilot.Health);
        _components.SnapshotCoordinator.Tick();
        _formerWitness.Tick();
    }

    private void HandleApplied(AppliedInput appliedInput)
    {
        Invariant.Check(appliedInput.Through.Index > _state.AppliedIndex);
        _state.AppliedIndex = appliedInput.Through.Index;
        _core.Applied(_state.AppliedIndex);
        _components.Requests.OnApplied(appliedInput);
    }

    private void HandleSnapshotInstalled()
    {
        _splitBrain?.Origins.OnSnapshotInstalled();
        _components.SnapshotCoordinator.CompleteInstall();
        _components.DivergenceDetector.OnStateReplaced();
        _components.Requests.OnSnapshotInstalled();
    }

    // Repair requests are dropped while a snapshot replaces the log; the sender retries. A leader also marks the sender unreachable, so that a
    // quiesced group wakes and the sender sees that there is a leader.
    private void HandleRepairMessage(NodeId from, RepairNotice repairMessage)
    {
        _components.Membership.OnMessageFrom(from);
        if (repairMessage is RepairAsk refused && _formerWitness.IsFormerWitness)
            _context.Transport.SendRepair(from, new RepairAnswer(refused.Group, refused.Hole, default));
        else if (repairMessage is RepairAsk request && !_components.SnapshotCoordinator.IsInstalling)
            _context.LogSink.Serve(from, request);
        if (Role == Role.Leader)
            _unreachablePeers.Add(from);
    }

    // A sole voter campaigns immediately. The election timeout only gives a current leader time to make contact, and there can be no such leader.
    private void CampaignIfSoleVoter(RaftStatus initialStatus)
    {
        if (initialStatus.Configuration.Voters is not [var voter] || initialStatus.Configuration.IsJoint || voter != initialStatus.Self)
            return;
        for (int ticks = 0; _core.Role == Role.Follower && ticks < CampaignTicksMax; ticks++)
            _core.Tick();
    }
}
