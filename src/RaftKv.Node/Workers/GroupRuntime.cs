using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Assembles one group's parts on a host (driver, state machine, queues and limits), and closes them at the end.</summary>
internal sealed class GroupRuntime : IHostedGroup, IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly HostRuntime _host;
    private readonly GroupLogSink _logSink;
    private readonly StateMachineRunner _machineRunner;
    private readonly GroupDriverRunner _driverRunner;
    private readonly IRevisionedMachine? _revisionedMachine;
    private readonly NodeDriverFactory _driverFactory;
    private readonly LogEraser _logEraser;
    private readonly WitnessDataEraser _witnessEraser;
    private readonly INodeTestHooks? _testHooks;
    private readonly bool _ownsHost;
    private readonly TimeSpan _stopTimeout;
    private readonly ClusterJoinWorker? _joinWorker;
    private readonly CancellationTokenSource _stopCancellation = new();
    private Task? _joinTask;
    private Task? _disposeTask;
    private Task? _logWritesDoneTask;

    /// <summary>Assembles a group without starting it.</summary>
    /// <param name="id">The group's ID.</param>
    /// <param name="options">The group's options.</param>
    /// <param name="host">The host that runs the group.</param>
    /// <param name="entryStore">The group's part of the log.</param>
    /// <param name="machine">The state machine.</param>
    /// <param name="ownsHost">Whether the host exists only for this group and closes with it.</param>
    public GroupRuntime(GroupId id, RaftNodeOptions options, HostRuntime host, EntryStore entryStore, IStateMachine machine, bool ownsHost)
    {
        Id = id;
        _host = host;
        _ownsHost = ownsHost;
        _testHooks = options.TestHooks;
        StatusPublisher = new NodeStatusPublisher(host.Logger, host.Metrics, options.NodeId, id);
        ProposalLimiter = new RequestLimiter(options.PendingProposalsMax, host.MemoryBudget.RequestQuota);
        Admission = new(host.Clock, options.RequestTimeout, AdmissionQueue.WindowBytesMaxFor(host.Options.MemoryBytesMax), host.Overload)
        {
            RunsApplicationCommands = machine is not IStoreStateMachine,
            GetClusterBytes = host.Services.AppliedBytes.Read,
            IsLeader = () => Status.Raft.Role == Role.Leader,
            IsLinkCongested = () => Status.IsLeaderLinkCongested,
            IgnoresPauses = true,
            FindOutage = CreateErrorIfNoLeader,
        };
        _stopTimeout = options.StopTimeout;
        ReadLimiter = new RequestLimiter(options.PendingReadsMax, host.MemoryBudget.RequestQuota);
        Machine = machine;
        _revisionedMachine = machine as IRevisionedMachine;
        EnvelopePool = machine.KeepsCommands ? null : host.EnvelopePool;
        CommitLatencyTracker commitLatencyTracker = new(host.Metrics);
        _logSink = new GroupLogSink(
            host.LogWriteWorker, entryStore, host.Transport, host.LogReadLimiter, commitLatencyTracker, StatusPublisher, host.Scheduler, Post)
        {
            TestHooks = _testHooks,
        };
        _machineRunner = new StateMachineRunner(machine, options, host.Services, _logSink, StatusPublisher, commitLatencyTracker, Post);
        LeaderLeaseClock? leaseClock = options.LeaseReads ? new LeaderLeaseClock(host.Clock, options.TickInterval) : null;
        _logEraser = new(host, id, _logSink, entryStore, _machineRunner, ownsHost);
        IStoreStateMachine? storeMachine = machine as IStoreStateMachine;
        storeMachine?.Erasure.AttachLogEraser(_logEraser);
        _witnessEraser = new WitnessDataEraser(
            host, _logEraser, _machineRunner.DiscardStoreAsync, isLogNew: entryStore.IsFresh && entryStore.Repair.Damage.IsNone,
            retryTicks: 2 * options.ElectionTicks, () => NodeLog.WitnessErased(host.Logger, options.NodeId, id),
            reason => NodeLog.WitnessErasureFailed(host.Logger, options.NodeId, id, reason));
        storeMachine?.Integrity.PauseMaintenanceOnDamage();
        DiskSpace = new GroupDiskSpace(id, host, _machineRunner.DiskSpaceGuard);
        // A store that the application has opened itself may be elsewhere.
        OpenStateFile = storeMachine is not null && File.Exists(entryStore.StatePath) ? entryStore.StatePath : null;
        LogShare = new GroupLogShare(entryStore, _machineRunner);
        _driverFactory = new NodeDriverFactory(
            new GroupParts(id, options, host, entryStore, _machineRunner, _logSink, StatusPublisher, DiskSpace, LogShare, _logEraser, _witnessEraser)
            {
                Store = storeMachine,
                SharesHost = !ownsHost,
            });
        _driverRunner = new GroupDriverRunner(
            _driverFactory.CreateDriver, _machineRunner.ScheduleOrReturnApplyWork,
            new GroupStatusReporter(StatusPublisher, () => Admission.WaitingCount),
            new GroupMemoryShare(host.MemoryBudget.EntryLimiter, _testHooks, ownsHost ? null : host.Loop.CorePools), leaseClock, _testHooks);
        _driverRunner.PublishStatus();
        if (options.JoinThrough is not null && !_driverFactory.WasMemberAtDriverCreation)
            _joinWorker = new(this, host.Transport.MembershipForwarder!, host.Services, options, options.Address ?? host.ListenEndPoint!);
    }

    /// <summary>Whether, at opening, the group still had its initial members, and these were configured instead of discovered.</summary>
    public required bool IsConfiguredInitialMember { get; init; }

    /// <summary>Whether this run of the group begins with initial members that its log does not have yet.</summary>
    public required bool IsBootstrapping { get; init; }

    public string? OpenStateFile { get; }

    /// <inheritdoc cref="NodeDriverFactory.RecoveryPlan"/>
    public StartPlan RecoveryPlan => _driverFactory.RecoveryPlan;

    public GroupId Id { get; }

    public HostRuntime Host => _host;

    public IStateMachine Machine { get; }

    public NodeStatusPublisher StatusPublisher { get; }

    /// <inheritdoc cref="GroupDriverRunner.Driver"/>
    public NodeDriver Driver => _driverRunner.Driver;

    public RaftNodeStatus Status => StatusPublisher.Status;

    public long? Revision => _revisionedMachine?.Revision;

    /// <summary>The active state machine format. The published status alone may be older than an applied command.</summary>
    public int ActiveMachineFormat => Math.Max(Status.ActiveFormat.Machine, _machineRunner.Applier.MachineFormat);

    public int ApplyQueueLength => _machineRunner.ApplyQueueLength;

    public bool HasLogEntriesToErase => _logEraser.HasLogEntriesToErase;

    /// <summary>
    /// Whether all of the group's log writes have finished. A group that stopped while the disk was full may still have votes and acknowledgements
    /// queued behind a write.
    /// </summary>
    public bool AreLogWritesDone => _logWritesDoneTask is { IsCompleted: true };

    /// <inheritdoc cref="RaftNode.Recovered"/>
    public Task WhenRecovered => _driverRunner.WhenRecovered;

    /// <summary>The pool for command buffers, or null if the state machine retains commands.</summary>
    public EnvelopePool? EnvelopePool { get; }

    public Action<NodeId, ReadOnlyMemory<byte>>? DatagramReceived { get; set; }

    public RequestLimiter ProposalLimiter { get; }

    public AdmissionQueue Admission { get; }

    public RequestLimiter ReadLimiter { get; }

    public GroupDiskSpace DiskSpace { get; }

    public GroupLogShare LogShare { get; }

    public bool RejectsGrowth => DiskSpace.RejectsGrowth;

    /// <summary>Returns this group, unless its log has a format that this build does not support.</summary>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotSpoken"/>.</exception>
    public GroupRuntime RequireSupportedLogFormat() =>
        _driverRunner.StopReason is { Error: RaftKvError.FormatNotSpoken } unsupportedFormatError ? throw unsupportedFormatError : this;

    public void Start()
    {
        RaftNodeStatus initialStatus = Status;
        NodeLog.Started(
            _host.Logger, initialStatus.NodeId, Id, _host.Options.ClusterId, initialStatus.Raft.Term, initialStatus.Raft.Last, initialStatus.Applied);
        _host.AddGroup(this);
        _host.Loop.AddGroup(Id, _driverRunner);
        _ = _host.WorkThreads.RunAsync(CloseWhenStoppedAsync);
        if (_joinWorker is not null)
            _joinTask = _host.WorkThreads.RunAsync(() => _joinWorker.RunAsync(_stopCancellation.Token));
        _host.Discovery?.Start(new DiscoveryDependencies(
            this, _host.Transport, () => _driverFactory.LastDriverIncarnation, () => _host.IdentityTracker.HasCommittedIdentity(Id), Post,
            _driverFactory.FindIdentityOverride, () => Driver.QuestionsList, _stopCancellation.Token)
        {
            RestoredMemberGuard = _driverFactory.SplitBrain.RestoredMemberGuard,
        });

        // Tick at once, so that the core's initial work, such as a sole voter's election, does not wait for the timer.
        Post(TickInput.Instance);
        if (_host.Fault is { } fault)
            Post(new FaultInput(fault));
    }

    /// <summary>After <see cref="Start"/>, waits for the peers if the start depends on their reports. Closes the group if that fails.</summary>
    /// <exception cref="RaftKvException">The start is refused.</exception>
    public Task ConfirmStartAsync(CancellationToken cancellationToken) =>
        _driverFactory.SplitBrain.WhenStartIsConfirmed is { } proofTask ? AwaitProofAsync(proofTask, cancellationToken) : Task.CompletedTask;

    /// <summary>After <see cref="Start"/>, waits until a new group's initial members are durable. Closes the group if that fails.</summary>
    /// <exception cref="RaftKvException">The log cannot be written, so it is unknown whether it has the group.</exception>
    public async Task StoreInitialMembersAsync(CancellationToken cancellationToken)
    {
        if (!IsBootstrapping)
            return;
        _host.LogWriteWorker.EnqueueInitialState(_logSink);
        await _host.LogWriteWorker.DrainAsync(_logSink, out Task writesDoneTask).OrCanceled(cancellationToken).WhenEnded().InPlace();
        if (writesDoneTask.IsCompleted)
            return;
        string? diskFullReason = _host.LogWriteWorker.DiskFullReason;
        await DisposeAsync().InPlace();
        cancellationToken.ThrowIfCancellationRequested();
        RaftKvException cause = _host.Fault ?? NodeErrorFactory.Stopped();
        throw new RaftKvException(
            $"Group {Id} was not started, and may or may not be stored on this host: {(diskFullReason ?? cause.Message).TrimEnd('.')}. "
            + "Remove the cause, and call StartGroupAsync again.", WriteOutcome.Unknown, null, cause.InnerException)
        { Error = diskFullReason is null ? cause.Error : RaftKvError.NoSpace };
    }

    public void Post(NodeInput input)
    {
        _testHooks?.BeforeWorkerPostsInput(input);
        _host.Loop.Post(_driverRunner, input);
    }

    public void Post(RequestInput request, bool isOnlyRequest) => _host.Loop.Post(_driverRunner, request, isOnlyRequest);

    /// <summary>Posts a proposal as soon as it is admitted. With a ticket, the caller's own queue has admitted it.</summary>
    public void Propose(AwaitableProposal proposal, int payloadBytes, AdmissionTicket? ticket, CancellationToken cancellationToken)
    {
        Invariant.Check(ticket?.TryAddOwner() != false);
        if ((ticket ?? Admission.TryEnter(payloadBytes)) is not { } ownTicket)
        {
            _ = PostWhenAdmittedAsync(proposal, payloadBytes, cancellationToken);
            return;
        }
        proposal.Admit(ownTicket, _host.Options.TickInterval);
        Post(proposal, ProposalLimiter.InFlightCount == 1);
    }

    public void ReclaimDiskSpace() => _machineRunner.ReclaimDiskSpace();

    public Task ChangeMembershipAsync(MembershipChange change) =>
        AwaitableMembershipChange.RunAsync(change, Status.Raft, request => Post(request, isOnlyRequest: true));

    public Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition minimumPosition) => _machineRunner.OpenSnapshotAsync(minimumPosition);

    public Task<OutgoingSnapshotReader?> OpenBackupSnapshotAsync() => _machineRunner.OpenBackupSnapshotAsync();

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    public Task DrainAsync(long graceTicks, bool defersHandover)
    {
        if (!_driverRunner.WhenRolesHandedOver.IsCompleted)
            Post(new ApplicationDrainStartedInput(graceTicks) { DefersHandover = defersHandover });
        return _driverRunner.WhenRolesHandedOver;
    }

    /// <summary>Completes on a worker thread, because the continuation reads the store.</summary>
    public Task WaitUntilMayCloseAsync() => _driverRunner.WhenStopped.IsCompleted ? Task.CompletedTask : _host.WorkThreads.RunAsync(async () =>
    {
        ApplicationDrainedInput drainedInput = new();
        Post(drainedInput);
        await InPlaceTask.WhenAny(drainedInput.WhenSafeToClose, _driverRunner.WhenStopped).OnExecutor();
    });

    public void EndShutdownGracePeriod() => Post(new ShutdownTimeoutInput());

    public ValueTask DisposeAsync()
    {
        lock (_lock)
            _disposeTask ??= _host.WorkThreads.RunAsync(() => CloseAsync(static () => ValueTask.CompletedTask));
        return new ValueTask(_disposeTask);
    }

    /// <summary>
    /// Closes the group and its state machine. The directory stays locked until the state machine is closed, unless the group had closed already.
    /// </summary>
    public async Task CloseWithStateMachineAsync(Func<ValueTask> closeStateMachine)
    {
        bool wasAlreadyClosing;
        lock (_lock)
        {
            wasAlreadyClosing = _disposeTask is not null;
            _disposeTask ??= _host.WorkThreads.RunAsync(() => CloseAsync(closeStateMachine));
        }
        await _disposeTask.InPlace();
        if (wasAlreadyClosing)
            await closeStateMachine().InPlace();
    }

    private async Task AwaitProofAsync(Task proofTask, CancellationToken cancellationToken)
    {
        // The caller goes on to open a store, which must not delay the loop.
        await DedicatedThreadContext.RunOnNewThreadAsync("RaftKv opening", () =>
            Task.WaitAny(proofTask.OrCanceled(cancellationToken), _driverRunner.WhenStopped)).InPlace();
        if (proofTask.IsCompleted)
            return;
        await DisposeAsync().InPlace();
        cancellationToken.ThrowIfCancellationRequested();
        throw _driverRunner.StopReason!;
    }

    private async Task PostWhenAdmittedAsync(AwaitableProposal proposal, int payloadBytes, CancellationToken cancellationToken)
    {
        try
        {
            proposal.Admit(await Admission.EnterAsync(payloadBytes, AdmissionKind.Ordered, cancellationToken).InPlace(), _host.Options.TickInterval);
        }
        catch (Exception refusal)
        {
            proposal.Withdraw(refusal);
            return;
        }
        Post(proposal, isOnlyRequest: false);
    }

    private RaftKvException? CreateErrorIfNoLeader()
    {
        if (Status.Raft.Leader != NodeId.None)
            return null;
        string message = $"No leader accepted the write before the deadline. {StatusPublisher.ExplainNoLeader(_host.DescribeUnreachablePeers())}";
        return new RaftKvException(message.TrimEnd(), WriteOutcome.NotApplied) { Error = RaftKvError.NoLeader };
    }

    // A faulted group releases its resources automatically.
    private async Task CloseWhenStoppedAsync()
    {
        await _driverRunner.WhenStopped.OnExecutor();
        await DisposeAsync().OnExecutor();
    }

    private async Task CloseAsync(Func<ValueTask> closeStateMachine)
    {
        if (_driverRunner.StopReason is null)
            await Admission.DrainAsync(_stopTimeout / 2).OnExecutor();
        _host.Discovery?.BeginStop();
        Post(StopInput.Instance);
        Admission.Stop();
        _stopCancellation.Cancel();
        await (_joinTask ?? Task.CompletedTask).OnExecutor();
        await _driverRunner.WhenStopped.OnExecutor();
        _host.Discovery?.Stop();
        _host.Loop.RemoveGroup(Id, _driverRunner);
        _witnessEraser.Stop();
        _host.RemoveGroup(this);
        _host.RemoveMembersOf(Id);
        await _host.LogWriteWorker.DrainAsync(_logSink, out _logWritesDoneTask).OnExecutor();
        try
        {
            await _machineRunner.StopAsync().OnExecutor();
        }
        finally
        {
            await CloseHostAndMachineAsync(closeStateMachine).OnExecutor();
        }
    }

    private async Task CloseHostAndMachineAsync(Func<ValueTask> closeStateMachine)
    {
        if (_ownsHost)
            await _host.CloseAsync().OnExecutor();
        try
        {
            await closeStateMachine().OnExecutor();
        }
        finally
        {
            if (_ownsHost)
                _host.UnlockDirectory();
            StatusPublisher.OnShutdownCompleted(_driverRunner.StopReason!);
        }
    }
}
