using System.ComponentModel;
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
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class NodeDriver
{
    // Larger than any election timeout.
    private const int CampaignTicksMax = 100_000;

    private readonly RaftCore _core;
    private readonly DriverState _state;
    private readonly DriverContext _context;
    private readonly DriverComponents _parts;
    private readonly StopCoordinator _stopCoordinator;
    private readonly RepairCoordinator _repairs;
    private readonly ReadyDispatcher _dispatcher;
    private readonly ReadinessTracker _readiness;

    // Null if the transport retains messages after Send returns.
    private readonly InFlightReadyTracker? _readyTracker;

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
        _parts = new DriverComponents(_context, initialStatus);
        _stopCoordinator = new StopCoordinator(_context, _parts);
        _repairs = new RepairCoordinator(_context, _parts, _stopCoordinator);
        _readiness = new ReadinessTracker(_context, _parts, _stopCoordinator);
        _readyTracker = transport.KeepsMessages ? null : new InFlightReadyTracker(core);
        _dispatcher = new ReadyDispatcher(_context, _parts, _readyTracker, _stopCoordinator);
        options.MembersChanged?.Invoke(initialStatus.Configuration);
        if (!_stopCoordinator.StopIfUnsupported(initialStatus.Configuration) && !_repairs.StartIfNeeded(initialStatus.Configuration))
            CampaignIfSoleVoter(initialStatus);
    }

    /// <summary>Why the driver stopped, or null while it runs. A stopped driver rejects requests and ignores all other inputs.</summary>
    public RaftKvException? StopReason => _stopCoordinator.Reason;

    /// <summary>
    /// Whether the log is being repaired (<see cref="NodeDriverOptions.Damage"/>). Until that ends, the member rejects requests and takes no part in
    /// Raft.
    /// </summary>
    public bool IsRepairing => _repairs.IsRepairing;

    /// <summary>
    /// Whether the machine's state is damaged, or differs from the majority's. The member rejects requests, and takes no part in the protocol once
    /// another member leads, until it has installed another member's state. A damaged log is repaired first.
    /// </summary>
    public bool IsRebuilding => _repairs.IsRebuilding;

    /// <summary>Whether this member is the leader and has found that the states differ, with no majority for any of them.</summary>
    public bool IsStateDisputed => _parts.DivergenceDetector.IsDisputed;

    /// <summary>
    /// Whether the log repair or state rebuild has finished. This driver then does nothing more, and a new driver with a new session continues from
    /// the repaired log and state.
    /// </summary>
    public bool IsMended => _repairs.IsFinished && StopReason is null;

    /// <summary>Why the member is not ready, or null if it is. A ready member has caught up and has its intended role.</summary>
    public string? NotReadyReason => _readiness.GetNotReadyReason();

    /// <summary>The cluster's health as reported by the leader, or null without a leader's report.</summary>
    public ClusterHealth? Health => StopReason is null && _parts.Repair is null ? _parts.Autopilot.Health : null;

    /// <inheritdoc cref="StopCoordinator.IsHandedOver"/>
    internal bool IsHandedOver => StopReason is not null || _stopCoordinator.IsHandedOver;

    /// <inheritdoc cref="ReadinessTracker.StallReason"/>
    internal string? StallReason => _readiness.StallReason;

    /// <summary>The last entry the machine has applied.</summary>
    public LogIndex Applied => _state.Applied;

    /// <summary>The log format that is active: that of the last configuration known to be committed here.</summary>
    public LogFormat ActiveFormat => _parts.Membership.Formats.Active;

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
    public int PendingProposals => _parts.Requests.Proposals.Count;

    /// <summary>Whether a proposal has used more than half of its timeout, because of overload or because no leader accepts it.</summary>
    public bool IsBehind => _parts.Requests.Proposals.IsBacklogged(_state.Tick);

    /// <summary>The number of this node's pending reads.</summary>
    public int PendingReads => _parts.Requests.Reads.Count;

    /// <summary>
    /// Whether the group is quiesced (<see cref="RaftStatus.IsQuiesced"/>) and has no pending work. Ticks may then be delayed and batched, but must
    /// be delivered before any other input.
    /// </summary>
    public bool IsAtRest =>
        _state.IsQuiesced && StopReason is null && !_stopCoordinator.IsStopRequested && _unreachablePeers.Count == 0
            && !_parts.SnapshotTransfer.IsInstalling
        && !_stopCoordinator.IsDraining && !IsRebuilding && _parts.Requests.Count + _parts.Membership.PendingCount == 0;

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
            _stopCoordinator.Refuse(input, reason);
        else if (input is FaultInput fault)
            Stop(fault.Reason);
        else if (input is DrainStartedInput drain)
            _stopCoordinator.Drain(drain.GraceTicks);
        else if (input is DrainCompletedInput drained)
            _stopCoordinator.OnDrained(drained);
        else if (input is ShutdownTimeoutInput)
            _parts.Shutdown.EndGracePeriod();
        else if (_parts.Repair is { } repair)
            _repairs.Handle(input, repair);
        else if (_parts.DivergenceDetector.IsStateUntrusted && input is RequestInput or StateOpenedInput)
            _stopCoordinator.Refuse(input, StopReasons.Rebuilding());
        else if ((_stopCoordinator.IsStopRequested || _parts.Shutdown.RefusesRequests) && input is RequestInput)
            _stopCoordinator.Refuse(input, StopReasons.Stopping());
        else
            HandleWhileRunning(input);
    }

    /// <summary>Dispatches all work that results from the inputs so far. The caller then flushes the transport.</summary>
    public void Pump()
    {
        if (StopReason is null)
            _stopCoordinator.AdvanceShutdown();
        if (StopReason is not null || _parts.SnapshotTransfer.IsInstalling || _parts.Repair is not null)
            return;
        _readyTracker?.ReturnCompleted();
        do
        {
            _parts.Requests.Submit();
            while (StopReason is null && !_parts.SnapshotTransfer.IsInstalling && _core.HasReady)
                _dispatcher.Dispatch(_core.TakeReady());
            if (_parts.SnapshotTransfer.IsInstalling)
                return;
            _parts.Requests.Proposals.CompleteCommitted(_core);
            _parts.Requests.CatchUp.Advance();
            _parts.Membership.ReportCommitted();
            _parts.Requests.MustResubmit |= _parts.Membership.AdvanceRequests(_core) && _core.HasReady;
            if (_stopCoordinator.IsStopRequested && StopReason is null)
                _stopCoordinator.AdvanceStop();
        }
        while (_parts.Requests.MustResubmit && StopReason is null);
        if (_readyTracker is not null && StopReason is null && !_core.HasReady)
            _parts.Requests.Proposals.ReclaimEnvelopes(_core, _readyTracker, Applied);
        // A removed member stops only here, after its last messages to the others have been dispatched.
        if (_parts.Membership.IsRemoved(_core.Commit))
            Stop(StopReasons.Removed(_context.Options.Self));
        _repairs.RebuildIfUntrusted();
    }

    /// <summary>Fails all pending requests and rejects later ones. Idempotent.</summary>
    /// <param name="reason">The error for those requests. Each request gets its own write outcome.</param>
    public void Stop(RaftKvException reason)
    {
        ArgumentNullException.ThrowIfNull(reason);
        _stopCoordinator.Stop(reason);
    }

    private void HandleWhileRunning(NodeInput input)
    {
        switch (input)
        {
            // Safe to drop during an installation: the report is repeated after the core resumes.
            case PeerGoneInput when _parts.SnapshotTransfer.IsInstalling:
                break;
            case MessagesInput arrived:
                for (int i = 0; i < arrived.Messages.Count; i++)
                    Receive(arrived.Messages[i]);
                break;
            case MembershipInput change:
                _parts.Membership.Add(change, _state.Tick, _core);
                break;
            case RequestInput request:
                _parts.Requests.Add(request);
                break;
            case MembersHeardInput received:
                HandleAnnouncement(received);
                break;
            case ReportHeardInput received when ShutdownAnnouncement.Decode(received.Report.Span) is { } notice:
                _parts.Shutdown.OnAnnouncement(received.From, notice);
                break;
            case ReportHeardInput received:
                _parts.Autopilot.OnReport(received.From, received.Report.Span);
                break;
            case PersistedInput persisted:
                _core.Persisted(persisted.ReadyNumber);
                _readyTracker?.OnPersisted(persisted.ReadyNumber);
                break;
            case TickInput:
                HandleTick();
                break;
            case LogReadInput read:
                _core.LogRead(read.Range, read.Entries);
                break;
            case PeerUnreachableInput peer:
                _unreachablePeers.Add(peer.Peer);
                _parts.Membership.BootstrapGate.MarkUnreachable(peer.Peer);
                break;
            case PeerGoneInput gone:
                _core.ReportGone(gone.Peer);
                break;
            case BootstrapInput bootstrap:
                if (_core.Bootstrap(bootstrap.InitialConfiguration))
                    CampaignIfSoleVoter(_core.Status);
                break;
            case StopInput:
                _stopCoordinator.RequestStop();
                break;
            case RepairHeardInput { Notice: var notice } received:
                HandleRepair(received.From, notice);
                break;
            case AttestedInput or AttestationHeardInput:
                _repairs.HandleAttestation(input);
                break;
            case AppliedInput applied:
                HandleApplied(applied);
                break;
            case InstallEndedInput:
                HandleSnapshotInstalled();
                break;
            case StateFetchedInput fetched when _stopCoordinator.StopIfUnsupported(fetched.Description.Configuration):
                break;
            default:
                _parts.SnapshotTransfer.Handle(input);
                break;
        }
    }

    private void Receive(Message message)
    {
        if (_parts.SnapshotTransfer.IsInstalling)
        {
            _parts.SnapshotTransfer.ReceiveWhileInstalling(message);
            return;
        }
        _parts.Membership.OnMessageFrom(message.From);
        _parts.Requests.CatchUp.OnMessage(message);
        _core.Receive(message);
        if (_context.Transport.HasPeerWithoutLeaseReads)
            _core.EndLease();
    }

    private void HandleAnnouncement(MembersHeardInput received)
    {
        if (_parts.Membership.OnAnnouncement(received.From, received.Notice))
            Stop(StopReasons.Removed(_context.Options.Self));
        else if (_parts.Membership.ShouldReportNotAdmitted(received.Notice))
            _context.Observer.NotAdmitted(received.Notice.Configuration);
    }

    private void HandleTick()
    {
        _state.Tick++;
        _parts.Shutdown.Tick();
        if (_parts.SnapshotTransfer.IsInstalling)
        {
            _parts.Requests.FailExpired();
            return;
        }
        foreach (NodeId peer in _unreachablePeers)
            _core.ReportUnreachable(peer);
        _unreachablePeers.Clear();
        _parts.Membership.Formats.Tick(_core, _context.Transport);
        _parts.Membership.BootstrapGate.Tick();
        _core.Tick();
        _parts.StartupElection.Tick();
        _readiness.Tick();
        _parts.Requests.ScheduleRetry();
        _parts.Requests.FailExpired();
        _parts.Requests.HandOver.Tick(_state.Tick, _core);
        _repairs.CheckForDamage();
        if (_parts.DivergenceDetector.IsStateUntrusted)
            _parts.Requests.HandOver.AttemptTransfer(_core);
        _parts.DivergenceDetector.Tick(ActiveFormat);
        _parts.Membership.Tick(_state.Tick, _core, _context.Transport);
        _parts.Autopilot.Tick();
        _parts.SnapshotTransfer.Tick();
    }

    private void HandleApplied(AppliedInput applied)
    {
        Invariant.Check(applied.Through.Index > _state.Applied);
        _state.Applied = applied.Through.Index;
        _core.Applied(_state.Applied);
        _parts.Requests.OnApplied(applied);
    }

    private void HandleSnapshotInstalled()
    {
        _parts.SnapshotTransfer.CompleteInstall();
        _parts.DivergenceDetector.OnStateReplaced();
        _parts.Requests.OnSnapshotInstalled();
    }

    // Repair requests are dropped while a snapshot replaces the log; the sender retries. A leader also marks the sender unreachable, so that a
    // quiesced group wakes and the sender sees that there is a leader.
    private void HandleRepair(NodeId from, RepairNotice notice)
    {
        _parts.Membership.OnMessageFrom(from);
        if (notice is RepairAsk request && !_parts.SnapshotTransfer.IsInstalling)
            _context.Log.Serve(from, request);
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
