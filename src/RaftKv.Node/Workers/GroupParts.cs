using RaftKv.Node.Driver;
using RaftKv.Node.Limits;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Assembles one group's parts on a host (driver, state machine, queues and limits), and closes them at the end.</summary>
internal sealed class GroupParts : IHostedGroup, IAsyncDisposable
{
    private readonly Lock _lock = new();
    private readonly HostParts _host;
    private readonly GroupLogSink _log;
    private readonly GroupMachine _machine;
    private readonly GroupRunner _runner;
    private readonly IRevisionedMachine? _revisions;
    private readonly DriverFactory _drivers;
    private readonly LogEraser _eraser;
    private readonly INodeProbe? _probe;
    private readonly bool _ownsHost;
    private readonly JoinWorker? _joinWorker;
    private readonly CancellationTokenSource _leaving = new();
    private Task? _joinTask;
    private Task? _disposing;
    private Task? _writesDone;

    /// <summary>Assembles a group without starting it.</summary>
    /// <param name="id">The group's ID.</param>
    /// <param name="members">The initial members.</param>
    /// <param name="options">The group's options.</param>
    /// <param name="host">The host that runs the group.</param>
    /// <param name="openMachine">Opens the state machine. It may inspect the group's part of the log.</param>
    /// <param name="ownsHost">Whether the host exists only for this group and closes with it.</param>
    public GroupParts(
        GroupId id, NodeId[] members, RaftNodeOptions options, HostParts host, Func<EntryStore, IStateMachine> openMachine, bool ownsHost)
    {
        Id = id;
        _host = host;
        (_ownsHost, _probe) = (ownsHost, options.Probe);
        Publisher = new StatusPublisher(host.Logger, host.Metrics, options.NodeId, id);
        ProposalLimit = new RequestLimit(options.PendingProposalsMax, host.Memory.Requests);
        ReadLimit = new RequestLimit(options.PendingReadsMax, host.Memory.Requests);
        EntryStore store = new(host.Log, id, InitialConfiguration.Of(members, options));
        LoggedMembers? logged = store.LoggedMembers;
        IsConfiguredInitialMember = logged is { AreInitialMembers: true } && logged.Current.IsMember(options.NodeId) && !host.HasBinding;
        CompareMembers(store, logged, members, options);
        IStateMachine machine = openMachine(store);
        _revisions = machine as IRevisionedMachine;
        Envelopes = machine.KeepsCommands ? null : host.Envelopes;
        CommitTimer timer = new(host.Metrics);
        _log = new GroupLogSink(host.Disk, store, host.Transport, host.ReadBudget, timer, Publisher, host.Scheduler, Post) { Probe = _probe };
        _machine = new GroupMachine(machine, options, host.Services, _log, Publisher, timer, Post);
        LeaseClock? lease = options.LeaseReads ? new LeaseClock(host.Time, options.TickInterval) : null;
        _eraser = new(host, id, _log, store, _machine, ownsHost);
        IStoreMachine? storeMachine = machine as IStoreMachine;
        storeMachine?.AttachLog(_eraser);
        _drivers = new DriverFactory(id, options, host, store, _machine, _log, Publisher)
        {
            ErasedThrough = () => _eraser.ReleaseThrough,
            RecordRemoval = storeMachine is null ? null : storeMachine.RecordRemoval,
        };
        _runner = new GroupRunner(_drivers.Open, _machine.BeginApply, Publisher, ProposalLimit, lease, host.Memory.Entries, options.Probe);
        _runner.Publish();
        if (options.JoinThrough is not null && !_drivers.IsAdmitted)
            _joinWorker = new JoinWorker(this, host.Transport, host.Services, options, options.Address ?? host.ListenEndPoint!);
    }

    /// <summary>Whether, at opening, the group still had its initial members, and these were configured instead of discovered.</summary>
    public bool IsConfiguredInitialMember { get; }

    public GroupId Id { get; }

    public HostParts Host => _host;

    public StatusPublisher Publisher { get; }

    /// <inheritdoc cref="GroupRunner.Driver"/>
    public NodeDriver Driver => _runner.Driver;

    public RaftNodeStatus Status => Publisher.Status;

    public long? Revision => _revisions?.Revision;

    public int WaitingToApply => _machine.Waiting;

    public bool IsErasing => _eraser.IsErasing;

    /// <summary>
    /// Whether all of the group's log writes have finished. A group that stopped while the disk was full may still have votes and acknowledgements
    /// queued behind a write.
    /// </summary>
    public bool AreWritesDone => _writesDone is { IsCompleted: true };

    /// <inheritdoc cref="RaftNode.Recovered"/>
    public Task Recovered => _runner.Recovered;

    /// <summary>The pool for command buffers, or null if the state machine retains commands.</summary>
    public EnvelopePool? Envelopes { get; }

    public Action<NodeId, ReadOnlyMemory<byte>>? DatagramReceived { get; set; }

    public RequestLimit ProposalLimit { get; }

    public RequestLimit ReadLimit { get; }

    public bool IsShortOfSpace => _machine.DiskSpace is { } diskSpace && (diskSpace.IsLow || !_host.Log.HasRoom);

    /// <summary>Returns this group, unless its log has a format that this build does not support.</summary>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotSpoken"/>.</exception>
    public GroupParts RequireFormat() => _runner.StopReason is { Error: RaftKvError.FormatNotSpoken } refusal ? throw refusal : this;

    public void Start()
    {
        RaftNodeStatus start = Status;
        NodeLog.Started(_host.Logger, start.NodeId, Id, _host.Options.ClusterId, start.Raft.Term, start.Raft.Last, start.Applied);
        _host.Join(this);
        _host.Loop.Join(Id, _runner);
        _ = _host.WorkThreads.RunAsync(CloseWhenStoppedAsync);
        if (_joinWorker is not null)
            _joinTask = _host.WorkThreads.RunAsync(() => _joinWorker.RunAsync(_leaving.Token));
        _host.Discovery?.Start(new DiscoveryContext(
            this, (TcpTransport)_host.Transport, () => _drivers.Incarnation, () => _host.Register.HasIdentity(Id), Post, _leaving.Token));

        // Tick at once, so that the core's initial work, such as a sole voter's election, does not wait for the timer.
        Post(TickInput.Instance);
        if (_host.Fault is { } fault)
            Post(new FaultInput(fault));
    }

    public void Post(NodeInput input)
    {
        _probe?.Posting(input);
        _host.Loop.Post(_runner, input);
    }

    public void Post(RequestInput request, bool isOnlyRequest) => _host.Loop.Post(_runner, request, isOnlyRequest);

    /// <summary>Whether to reject a command because it needs disk space and little is left.</summary>
    public bool LacksSpaceFor(ReadOnlyMemory<byte> command) => IsShortOfSpace && !_machine.DiskSpace!.FreesSpace(command);

    public void FreeSpace() => _machine.FreeSpace();

    public bool TryRequestCheckpoint() => _machine.TryRequestCheckpoint();

    public Task ChangeAsync(MembershipChange change) => MembershipTask.RunAsync(change, Status.Raft, request => Post(request, isOnlyRequest: true));

    public Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition atLeast) => _machine.OpenSnapshotAsync(atLeast);

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    public Task DrainAsync(long graceTicks)
    {
        if (!_runner.HandedOver.IsCompleted)
            Post(new DrainInput(graceTicks));
        return _runner.HandedOver;
    }

    /// <summary>Completes on a worker thread, because the continuation reads the store.</summary>
    public Task WaitUntilMayCloseAsync() => _runner.Stopped.IsCompleted ? Task.CompletedTask : _host.WorkThreads.RunAsync(async () =>
    {
        DrainedInput drained = new();
        Post(drained);
        await Task.WhenAny(drained.MayClose, _runner.Stopped).ConfigureAwait(true);
    });

    public void EndGrace() => Post(new GraceEndedInput());

    public ValueTask DisposeAsync()
    {
        lock (_lock)
            _disposing ??= _host.WorkThreads.RunAsync(() => CloseAsync(static () => ValueTask.CompletedTask));
        return new ValueTask(_disposing);
    }

    /// <summary>
    /// Closes the group and its state machine. The directory stays locked until the state machine is closed, unless the group had closed already.
    /// </summary>
    public async Task CloseWithMachineAsync(Func<ValueTask> closeMachine)
    {
        bool isClosing;
        lock (_lock)
        {
            isClosing = _disposing is not null;
            _disposing ??= _host.WorkThreads.RunAsync(() => CloseAsync(closeMachine));
        }
        await _disposing.InPlace();
        if (isClosing)
            await closeMachine().InPlace();
    }

    private void CompareMembers(EntryStore store, LoggedMembers? record, NodeId[] configured, RaftNodeOptions options)
    {
        InitialMembersCheck.Require(
            record, configured, options, store.Incarnation(_host.Incarnation),
            unknown => NodeLog.MembersUnknown(_host.Logger, options.NodeId, Id, unknown));
        foreach (Configuration known in record?.Configurations ?? [])
            _host.Register.OnConfigurationChanged(Id, known);
    }

    // A faulted group releases its resources automatically.
    private async Task CloseWhenStoppedAsync()
    {
        await _runner.Stopped.ConfigureAwait(true);
        await DisposeAsync().ConfigureAwait(true);
    }

    private async Task CloseAsync(Func<ValueTask> closeMachine)
    {
        _host.Discovery?.BeginStop();
        Post(StopInput.Instance);
        _leaving.Cancel();
        await (_joinTask ?? Task.CompletedTask).ConfigureAwait(true);
        await _runner.Stopped.ConfigureAwait(true);
        _host.Discovery?.Stop();
        _host.Loop.Leave(Id, _runner);
        _host.Leave(this);
        _host.Peers.Leave(Id);
        _host.Register.Leave(Id);
        await _host.Disk.DrainAsync(_log, out _writesDone).ConfigureAwait(true);
        try
        {
            await _machine.StopAsync().ConfigureAwait(true);
        }
        finally
        {
            await CloseRestAsync(closeMachine).ConfigureAwait(true);
        }
    }

    private async Task CloseRestAsync(Func<ValueTask> closeMachine)
    {
        if (_ownsHost)
            await _host.CloseAsync().ConfigureAwait(true);
        try
        {
            await closeMachine().ConfigureAwait(true);
        }
        finally
        {
            if (_ownsHost)
                _host.Unlock();
            Publisher.Ended(_runner.StopReason!);
        }
    }
}
