using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Links;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>The resources that all groups of a process share: the directory, the log, threads, the loop, connections and the clock.</summary>
internal sealed class HostRuntime : IHostMetricsSource, ILinkHost
{
    private readonly NodeId _self;
    private readonly DataDirectory _directory;
    private readonly Executor _loopThread;
    private readonly Executor _logWriteThread;
    private readonly TimeSpan _tickInterval;
    private readonly TimeProvider _clock;
    private readonly TaskCompletionSource<RaftKvException> _faultCompletion = new();
    private volatile RaftKvException? _fault;
    private readonly ConcurrentDictionary<GroupId, IHostedGroup> _groups = new();
    private readonly ClusterConflictReporter _conflictReporter;
    private readonly DeletedFileMonitor? _deletedFileMonitor;
    private readonly LogSpaceMonitor _logSpaceMonitor;
    private ITimer? _tickTimer;
    private bool _hasWarnedOfOneVoter;

    /// <summary>Creates a host over an open directory and log, and owns them from then on. Nothing runs before <see cref="Start"/>.</summary>
    public HostRuntime(
        RaftNodeOptions options, DataDirectory directory, long incarnation, WriteAheadLog log, Socket? listener, List<Socket> additionalListeners)
    {
        (Options, Incarnation, Scheduler) = (options, incarnation, Scheduler.FromTimeProvider(options.TimeProvider));
        (_self, _directory) = (options.NodeId, directory);
        _clock = new ExceptionCatchingTimeProvider(TimerThreadTimeProvider.ReplaceIfSystemClock(options.TimeProvider), FaultAllGroups);
        _tickInterval = options.TickInterval;
        ILogger logger = GuardedLogger.Create(options.LoggerFactory, NodeLog.LoggerCategory);
        (Log, EnvelopePool) = (log, options.TestHooks?.EnvelopePool ?? new EnvelopePool());
        MemoryBudget = new MemoryBudget(options.MemoryBytesMax, options.PayloadBytesMax);
        JoinedClusters = new JoinedClusterMarkers(directory.Root);
        Origins = new OriginMarkers(directory.Root);
        PeerOrigins = new PeerOriginTable(Origins);
        long createdAt = IdentityFile.LastWriteUnixSeconds(directory.Root);
        Executor CreateExecutor(ExecutorKind kind) => Scheduler.CreateExecutor(kind, $"{options.ClusterId}/{options.NodeId}", FaultAllGroups);
        _loopThread = CreateExecutor(ExecutorKind.Loop);
        Services = new HostServices(
            options.NodeId,
            CreateExecutor(ExecutorKind.Apply),
            CreateExecutor(ExecutorKind.Checkpoint),
            CreateExecutor(ExecutorKind.Work),
            _clock,
            new NodeMetrics(options),
            logger);
        Loop = new NodeEventLoop(_loopThread, Services.ApplyThreads, Scheduler, MemoryBudget);
        Overload = new OverloadReporter(logger, _clock, () => $"Node {_self}", () => Metrics.RecordRefusedRequest(RaftKvError.Busy));
        LogReadLimiter = new LogReadLimiter(MemoryBudget.LogReadQuota, options.PayloadBytesMax, WorkThreads, Scheduler.ProcessorCount);
        ListenEndPoint = listener?.LocalEndPoint as IPEndPoint;
        Peers = new PeerRegistry(options.NodeId, options.Members);
        _conflictReporter = new ClusterConflictReporter(options.NodeId, options.ClusterId, logger, _clock, () => GetDataAgeAndRevision(createdAt));
        long processInstanceId = Scheduler.NextRandom() | 1;
        Links = new LinkMonitor(this, options.NodeId, options.ElectionTicks, options.TickInterval, processInstanceId);
        IdentityTracker = new ClusterIdentityTracker(options.NodeId, options.ClusterId, processInstanceId, _conflictReporter)
        {
            IsLeader = () => FindGroup(default)?.Status is { StopReason: null, Raft.Role: Role.Leader },
            PeerOrigins = PeerOrigins,
        };
        try
        {
            Discovery = options.UsesDiscovery ? new DiscoveryWorker(options, directory.Root, listener, Services, _conflictReporter) : null;
            Transport = CreateTransportFactory().Open(listener, additionalListeners);
        }
        catch
        {
            // A meter stays registered in the process until it is disposed, and the caller gets no host to close.
            Metrics.Dispose();
            throw;
        }
        StateMachineReadThreads = CreateExecutor(ExecutorKind.Read);
        _logWriteThread = CreateExecutor(ExecutorKind.Log);
        CatchUpThrottle throttle = new(options.CatchUpBytesPerSecond, _clock);
        SlowFlushLogger slowFlushLogger = new(Logger, options.NodeId, _clock);
        LogWriteWorker = new LogWriteWorker(
            _logWriteThread, log, Transport, Metrics, slowFlushLogger, throttle, _clock, diskFullReason =>
                ReportDiskSpaceChange(options.NodeId, diskFullReason),
            FaultAllGroups)
        {
            PostTogether = Loop.PostTogether,
        };
        _logSpaceMonitor = new LogSpaceMonitor(log, LogWriteWorker, Services, ReclaimDiskSpace);
        if (directory.CreateDeletedFileDetector(log, () => Groups.Select(static group => group.OpenStateFile).OfType<string>()) is { } detector)
            _deletedFileMonitor = new DeletedFileMonitor(detector, WorkThreads, _clock);
        Metrics.RegisterGauges(this);
        if (options.AllowsUnauthenticatedMembers && MemberAccessValidator.FindOpenEndpoint(options) is { } openEndpoint)
            NodeLog.OpenToAnybody(Logger, options.NodeId, openEndpoint);
        if (log.Recovery.TornTail is { } tornTail)
            NodeLog.LogCut(Logger, options.NodeId, tornTail.File, tornTail.Offset, tornTail.Bytes);
        foreach (WalDamage damage in log.Recovery.Damage)
            NodeLog.DamageFound(Logger, options.NodeId, damage.File, damage.Offset, damage.What);
    }

    /// <summary>The options, with the member ID that is stored in the directory.</summary>
    public RaftNodeOptions Options { get; }

    /// <summary>Discovers the members when membership is automatic. It then manages the transport's peers instead of <see cref="Peers"/>.</summary>
    public DiscoveryWorker? Discovery { get; }

    /// <summary>The services that the host provides to its groups.</summary>
    public HostServices Services { get; }

    public ILogger Logger => Services.Logger;

    /// <summary>The handler of operator requests, or null.</summary>
    public OperatorHandler? OperatorRequestHandler { get; set; }

    public NodeMetrics Metrics => Services.Metrics;

    public WriteAheadLog Log { get; }

    /// <summary>The data directory.</summary>
    public IStorageDirectory RootDirectory => _directory.Root;

    /// <summary>This process's incarnation (<see cref="RaftOptions.Incarnation"/>).</summary>
    public long Incarnation { get; }

    public IHostTransport Transport { get; }

    public PeerRegistry Peers { get; }

    public LinkMonitor Links { get; }

    public ClusterIdentityTracker IdentityTracker { get; }

    public JoinedClusterMarkers JoinedClusters { get; }

    public OriginMarkers Origins { get; }

    public PeerOriginTable PeerOrigins { get; }

    public MemoryBudget MemoryBudget { get; }

    public OverloadReporter Overload { get; }

    public NodeEventLoop Loop { get; }

    public LogWriteWorker LogWriteWorker { get; }

    /// <summary>Null unless several groups share the log.</summary>
    public SharedLogCompactor? LogCompactor { get; private set; }

    /// <inheritdoc cref="HostServices.WorkThreads"/>
    public Executor WorkThreads => Services.WorkThreads;

    /// <summary>Runs reads of a state machine that follow a read barrier.</summary>
    public Executor StateMachineReadThreads { get; }

    public EnvelopePool EnvelopePool { get; }

    public Scheduler Scheduler { get; }

    public TimeProvider Clock => _clock;

    public LogReadLimiter LogReadLimiter { get; }

    /// <summary>Returns the approximate usage of each part of the memory budget. The limits add up to the budget, apart from rounding.</summary>
    public IReadOnlyList<MemoryQuotaUsage> GetMemoryUsage() =>
    [
        new("requests", MemoryBudget.RequestQuota.BytesMax, MemoryBudget.RequestQuota.UsedBytes),
        new("peers", MemoryBudget.SendQueuesBytesMax, Transport.QueuedBytes),
        new("received", MemoryBudget.ReceivedMessageQuota.BytesMax, MemoryBudget.ReceivedMessageQuota.UsedBytes),
        new("unwritten", MemoryBudget.EntryLimiter.UnwrittenBytesMax, MemoryBudget.EntryLimiter.UnwrittenBytes),
        new("entries", MemoryBudget.EntryLimiter.CachedBytesMax, MemoryBudget.EntryLimiter.CachedBytes),
        new("reads", MemoryBudget.LogReadQuota.BytesMax, MemoryBudget.LogReadQuota.UsedBytes),
    ];

    public IPEndPoint? ListenEndPoint { get; }

    /// <summary>The groups that run here.</summary>
    public ICollection<IHostedGroup> Groups => _groups.Values;

    IEnumerable<IGroupMetricsSource> IHostMetricsSource.Groups => _groups.Values;

    int IHostMetricsSource.InputQueueLength => Loop.QueueLength;

    int IHostMetricsSource.LogWriteQueueLength => LogWriteWorker.QueueLength;

    bool IHostMetricsSource.IsLogDiskFull => LogWriteWorker.IsDiskFull;

    /// <summary>Completes when the log can no longer be written.</summary>
    public Task<RaftKvException> WhenFaulted => _faultCompletion.Task;

    /// <summary>Why the host has failed, or null. It is set before the groups are notified, so a group that starts meanwhile finds it.</summary>
    public RaftKvException? Fault => _fault;

    /// <summary>What the start has decided about the data directory.</summary>
    public required StartPlan StartPlan { get; init; }

    /// <summary>The group that most recently began to erase a witness's data. Only the loop uses it.</summary>
    public WitnessDataEraser? LastWitnessEraser { get; set; }

    /// <summary>Returns a function that opens a group's state machine in the group's directory. A witness's directory is emptied first.</summary>
    public Func<EntryStore, IStateMachine> CreateStateMachineFactory(GroupId group, Func<IStorageDirectory, IStateMachine> openMachine) => store =>
    {
        if (store.IsCommittedWitness(_self, store.Incarnation(Incarnation)))
        {
            using IStorageDirectory stateFolder = _directory.OpenStateMachineDirectory(group);
            foreach (IStorageDirectory folder in StateFolderTree.Walk(stateFolder))
                DataDirectory.DeleteAllFiles(folder);
        }
        return MachineFiles.Open(store, _self, () => _directory.OpenStateMachineDirectory(group), openMachine,
            damage => NodeLog.StateSetAside(Logger, _self, group, damage.Message));
    };

    /// <summary>
    /// Deletes the log entries and files of a group that is not running. The log goes first. After a crash, leftover state machine files are then
    /// rejected at startup, whereas a log without them would look as if its state had been lost.
    /// </summary>
    public void DeleteGroup(GroupId group)
    {
        WalGroupIdMapper.ForgetGroup(Log, group, Scheduler.NextRandom() | 1);
        _directory.DeleteStateMachineFiles(group, includesSubfolders: true);
    }

    /// <summary>Prepares the log and the peers for several groups. Call it before <see cref="Start"/>.</summary>
    public void PrepareForManyGroups()
    {
        LogCompactor = new SharedLogCompactor(Log, LogWriteWorker, Options.LogSegmentBytes, Services, _groups);
        Peers.TryConfiguredAddressesToo();
    }

    /// <summary>Starts the transport, the loop and the clock. Idempotent.</summary>
    public void Start()
    {
        if (_tickTimer is not null)
            return;
        if (Discovery is null)
            Peers.AttachTransport(Transport);
        Transport.Start();
        Loop.Start(Transport, LogWriteWorker);
        _tickTimer = TimerThreadTimeProvider.ForTicks.ReplaceIfRealTime(_clock)
            .CreateTimer(static host => ((HostRuntime)host!).Tick(), this, _tickInterval, _tickInterval);
    }

    /// <summary>Describes which members are unreachable and why. Empty if all are reachable.</summary>
    public string DescribeUnreachablePeers() => Discovery?.WaitReason is not { Length: > 0 } waitReason
        ? Transport.DescribeUnreachablePeers()
        : ClusterConflictMessage is { } conflict ? $"{waitReason} There is a conflict: {conflict}."
        : waitReason;

    /// <inheritdoc cref="RaftNode.Conflict"/>
    public string? ClusterConflictMessage => _conflictReporter.CurrentConflict;

    /// <inheritdoc cref="ClusterConflictReporter.ReportSecondLeader"/>
    public void ReportSecondLeader(GroupId group, NodeId member) => _conflictReporter.ReportSecondLeader(group, member);

    /// <summary>Returns a group that runs on this host, or null.</summary>
    public IHostedGroup? FindGroup(GroupId group) => _groups.GetValueOrDefault(group);

    /// <summary>Called when a new configuration takes effect in a group.</summary>
    public void OnConfigurationChanged(GroupId group, Configuration configuration, NodeId memberAtKnownAddress = default)
    {
        IdentityTracker.OnConfigurationChanged(group, configuration);
        Peers.UpdateGroupMembers(group, configuration, memberAtKnownAddress);
        // Voters stay connected to each other, so that an election can start at once. A learner connects only to the leader, so its thread count does
        // not grow with the cluster.
        if (Discovery is not null)
            Transport.SetAlwaysConnectedPeers(configuration.IsVoter(_self) ? [.. configuration.Members().Where(configuration.IsVoter)] : []);
        // Voters=1 may be left over from the time when the application had one replica.
        if (Options is { UsesDiscovery: true, Voters: 1 } && !configuration.Learners.IsEmpty && !Interlocked.Exchange(ref _hasWarnedOfOneVoter, true))
            NodeLog.OneVoterBesideLearners(Logger, _self, Options.NewStoreChecks.SettingPrefix);
    }

    /// <summary>Undoes <see cref="OnConfigurationChanged"/> for a group that has stopped, or has failed to open.</summary>
    public void RemoveMembersOf(GroupId group)
    {
        // This calls the transport, which may be what has failed.
        UnhandledErrorReporter.RunEach(() => Peers.RemoveGroup(group));
        IdentityTracker.RemoveGroup(group);
    }

    public void AddGroup(IHostedGroup group)
    {
        _groups[group.Id] = group;
        MemoryBudget.EntryLimiter.OnGroupAdded();
        LogCompactor?.OnGroupStarted();
    }

    public void RemoveGroup(IHostedGroup group)
    {
        if (_groups.TryRemove(KeyValuePair.Create(group.Id, group)))
            MemoryBudget.EntryLimiter.OnGroupRemoved();
    }

    /// <summary>Closes everything except the directory, which stays locked. All groups must have stopped.</summary>
    public async Task CloseAsync()
    {
        if (_tickTimer is not null)
            await _tickTimer.DisposeAsync().OnExecutor();
        await LogWriteWorker.StopAsync().OnExecutor();
        await _logWriteThread.StopAsync().OnExecutor();
        await Services.ApplyThreads.StopAsync().OnExecutor();
        await Services.CheckpointThreads.StopAsync().OnExecutor();
        await CloseTransportAsync().OnExecutor();
        await _loopThread.StopAsync().OnExecutor();
        Log.Dispose();
        Metrics.Dispose();
        // Not awaited: closing a state machine waits for its readers.
        _ = StateMachineReadThreads.StopAsync();
        // Not awaited, because this code runs on one of those threads. They exit when no work is left.
        _ = WorkThreads.StopAsync();
    }

    /// <summary>Releases the directory's lock.</summary>
    public void UnlockDirectory() => _directory.Dispose();

    void ILinkHost.RunAfterLogWrites(Action action) => LogWriteWorker.Enqueue(action);

    void ILinkHost.PostFasterLinks(IReadOnlySet<(NodeId From, NodeId To)> links) => Loop.PostToAll(new FasterLinksInput(links));

    void ILinkHost.PostUrgentCopy(Message message) => Loop.PostUrgentCopies([message]);

    private HostTransportFactory CreateTransportFactory() => new(Options, Services, Scheduler, FindGroup)
    {
        Loop = Loop,
        Peers = Peers,
        Discovery = Discovery,
        IdentityTracker = IdentityTracker,
        Links = Links,
        QueueBytesMax = MemoryBudget.SendQueuesBytesMax,
        GetOperatorHandler = () => OperatorRequestHandler,
        OnUnhandledError = FaultAllGroups,
    };

    // A transport that cannot be closed must not keep the log open and the directory locked.
    private async Task CloseTransportAsync()
    {
        try
        {
            if (Transport is IAsyncDisposable transport)
                await transport.DisposeAsync().OnExecutor();
        }
        catch (Exception closeError)
        {
            UnhandledErrorReporter.Report(closeError, handler: null);
        }
    }

    // Describes the first group, which is usually the only one.
    private MemberDataAgeAndRevision? GetDataAgeAndRevision(long createdAtUnixSeconds) =>
        (FindGroup(default) ?? Groups.MinBy(group => group.Id)) is { WhenRecovered.IsCompleted: true } firstGroup
        ? new MemberDataAgeAndRevision(
            createdAtUnixSeconds, firstGroup.Revision ?? firstGroup.Status.Applied.Value, IsRevision: firstGroup.Revision is not null)
        : null;

    private void Tick()
    {
        Loop.PostTick();
        Transport.Tick();
        Peers.Tick();
        Links.Tick();
        Discovery?.Tick();
        LogCompactor?.QueueCompactionIfLogChanged();
        StateMachineReadThreads.AddThreadIfBlocked();
        _deletedFileMonitor?.Tick();
        _logSpaceMonitor.Tick();
    }

    private void ReclaimDiskSpace()
    {
        foreach (IHostedGroup group in Groups)
            group.ReclaimDiskSpace();
    }

    private void ReportDiskSpaceChange(NodeId node, string? diskFullReason)
    {
        if (diskFullReason is not null)
            NodeLog.DiskFull(Logger, node, diskFullReason);
        else
            NodeLog.DiskHasRoom(Logger, node);
    }

    // Faults every group. Without the log no group can acknowledge anything, and after a thread or timer fails, it is unknown what was left undone.
    private void FaultAllGroups(Exception error)
    {
        RaftKvException reason = _fault = NodeErrorFactory.FromWorkerException(error);
        // Notify the groups first. Otherwise a caller that reacts by closing the host could stop them before they learn the reason.
        Loop.PostToAll(new FaultInput(reason));
        _faultCompletion.TrySetResult(reason);
    }
}
