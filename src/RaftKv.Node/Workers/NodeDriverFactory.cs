using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Creates a group's drivers from its log and state machine: one at startup, and a new one after each repair or rebuild.</summary>
internal sealed class NodeDriverFactory(
    GroupId id, RaftNodeOptions options, HostRuntime host, EntryStore entryStore, StateMachineRunner machineRunner, GroupLogSink logSink,
    NodeStatusPublisher publisher, GroupDiskSpace diskSpace)
{
    private static readonly long DefaultInflightBytesMax = new RaftOptions { Self = default }.InflightBytesMax;
    private static readonly int DefaultMessageBytesMax = new RaftOptions { Self = default }.MessageBytesMax;

    private readonly SplittableRandom _random = new((ulong)host.Scheduler.NextRandom());
    private readonly BootstrapObjectionMonitor _bootstrapObjections = new(options.NewStoreChecks.FindBootstrapObjection, host.Scheduler);
    private volatile MemberListRecorder _memberLists = null!;

    /// <summary>Whether this member belonged to the group, according to its own log, when the last driver was created.</summary>
    public bool WasMemberAtDriverCreation { get; private set; }

    /// <summary>What the last driver created does about its log and its state.</summary>
    public StartPlan RecoveryPlan { get; private set; }

    /// <summary>What the last driver created knows for its checks for a split brain.</summary>
    public SplitBrainRecords SplitBrain { get; private set; } = null!;

    /// <summary>The incarnation of the last driver created.</summary>
    public long LastDriverIncarnation { get; private set; }

    /// <inheritdoc cref="DriverErasureOptions.GetErasureReleaseIndex"/>
    public required Func<LogIndex> GetErasedThroughIndex { get; init; }

    /// <inheritdoc cref="DriverErasureOptions.WitnessEraser"/>
    public required IWitnessDataEraser WitnessEraser { get; init; }

    /// <inheritdoc cref="DriverDiskSpaceOptions.TakeReleaseRequest"/>
    public required Func<bool> TakeReleaseRequest { get; init; }

    /// <summary>The state machine, if it is the key-value store's.</summary>
    public IStoreStateMachine? Store { get; init; }

    /// <inheritdoc cref="DriverConnectionOptions.SharesHost"/>
    public bool SharesHost { get; init; }

    /// <exception cref="RaftKvException"><see cref="StartPolicy"/> refuses the log or the state.</exception>
    public NodeDriver CreateDriver()
    {
        (RecoveryPlan, MarkerFacts markers) = PrepareRecovery();
        long incarnation = LastDriverIncarnation = entryStore.Incarnation(host.Incarnation);
        DataGapTracker? dataGap = FindDataGap(incarnation);
        bool isIntact = entryStore.Repair.Damage.IsNone && !entryStore.Replacement.IsDistrusted;
        RaftRestore restoredState = isIntact
            ? entryStore.Restore(options.NodeId, machineRunner.InitialPosition)
            : entryStore.Repair.RestoreMeanwhile(machineRunner.InitialPosition);
        // Each driver gets a new session, so that it does not receive the results of the previous driver's requests.
        long sessionId = host.Scheduler.NextRandom();
        machineRunner.Applier.Begin(sessionId, restoredState);
        SplitBrain.ExamineList(restoredState, isIntact);
        MemberListRecorder memberLists = _memberLists = new(id, host, new MemberIncarnation(options.NodeId, incarnation), restoredState, markers);
        InitialStateGuard? initialStateGuard = CreateInitialStateGuard(restoredState, markers);
        RaftCore core = new(CreateCoreOptions(sessionId, incarnation, initialStateGuard, dataGap), restoredState, _random);
        LogIndex? admittedAt = entryStore.AdmittedAt(options.NodeId, memberLists.IsInherited);
        NodeDriverOptions driverOptions = new()
        {
            Self = options.NodeId,
            Group = id,
            Incarnation = incarnation,
            Damage = entryStore.Repair.Damage,
            IsDistrusted = entryStore.Replacement.IsDistrusted,
            Rebuilds = entryStore.Replacement.Rebuilds,
            AttestationTicks = machineRunner.SupportsConsistencyChecks ? (int)Math.Ceiling(options.AttestationInterval / options.TickInterval) : 0,
            ElectionTicks = options.ElectionTicks,
            HeartbeatTicks = options.HeartbeatTicks,
            ReplaceVoterTicks = ToUnreachableTimeoutTicks(options.ReplaceVoterAfter),
            RemoveMemberTicks = ToUnreachableTimeoutTicks(options.RemoveMemberAfter),
            AdmittedAt = admittedAt,
            IsRemoved = options.AutomaticVoterCount == 0 && admittedAt is not null
                && entryStore.Repair.IsRemoved(options.NodeId, machineRunner.InitialPosition),
            Voters = options.AutomaticVoterCount,
            Zone = options.Zone,
            MembersChanged = configuration =>
            {
                initialStateGuard?.OnConfigurationChanged(configuration);
                memberLists.OnChanged(configuration, core.Leader, startedAsJoiner: isIntact && admittedAt is null);
            },
            MembersCommitted = memberLists.OnCommitted,
            Outages = () => publisher.ExplainNoLeader(host.DescribeUnreachablePeers()),
            // A member that is alone has passed the check before it was opened, and one with Peers passes it during discovery.
            GetBootstrapObjection = StartFactReader.ReadSetting(options) == MemberSetting.Listed ? _bootstrapObjections.GetObjection : null,
            ElectedFirst = options is { NewStoreChecks.FirstLeader: { } marker, UsesDiscovery: false } && restoredState.Last == LogIndex.Zero
                ? () => marker.Set(host.RootDirectory)
                : null,
            Session = sessionId,
            Time = host.Scheduler,
            RequestTicks = (int)Math.Ceiling(options.RequestTimeout / options.TickInterval),
            StopTicks = (int)Math.Ceiling(options.StopTimeout / options.TickInterval),
            MachineDurable = machineRunner.DurablePosition,
            GivesState = machineRunner.SupportsSnapshots,
            LogBytesKeptMax = options.LogBytesKeptMax,
            ReleaseEntriesMin = options.ReleaseEntriesMin,
            Connections = CreateConnectionOptions(core, memberLists),
            Autopilot = CreateAutopilotOptions(),
            Integrity = CreateIntegrityOptions(initialStateGuard, dataGap),
            DiskSpace = CreateDiskSpaceOptions(),
            Erasure = CreateErasureOptions(),
        };
        WasMemberAtDriverCreation = admittedAt is not null || !isIntact;
        INodeObserver observer = options.TestHooks?.Intercept(publisher, core, driverOptions) ?? publisher;
        return new NodeDriver(driverOptions, core, logSink, machineRunner.ApplySink, host.Transport, observer);
    }

    /// <inheritdoc cref="Discovery.IPeerFinderHost.FindIdentityOverride"/>
    public long? FindIdentityOverride(Configuration configuration) => _memberLists.FindIdentityOverride(configuration);

    private DataGapTracker? FindDataGap(long incarnation)
    {
        if (options.TestHooks?.IgnoresDataGaps == true)
            return null;
        DataGapTracker dataGap = new(options.NodeId, incarnation);
        LogPosition machineApplied = machineRunner.InitialPosition;
        dataGap.Examine(entryStore, machineApplied);
        // A repair may discard the log, and with it the evidence that an earlier release has applied commands beyond the gap.
        if (!entryStore.Repair.Damage.IsNone && machineApplied != LogPosition.Zero && dataGap.LacksDataIn(entryStore.LatestConfiguration))
            entryStore.Replacement.Distrust();
        // A driver that repairs takes no part in Raft, and its successor examines the result.
        return entryStore.Repair.Damage.IsNone && !entryStore.Replacement.IsDistrusted ? dataGap : null;
    }

    private InitialStateGuard? CreateInitialStateGuard(RaftRestore restoredState, MarkerFacts markers)
    {
        if (restoredState.Base.Index > LogIndex.Zero || !(markers.HasInitialState || markers.WasRestored))
            return null;
        InitialStateGuard guard = new(
            id, restoredState.Configuration.Members(), markers.HasInitialState, machineRunner,
            reason => NodeLog.InitialStateNotSent(host.Logger, options.NodeId, id, reason));
        foreach (ConfigurationEntry entry in restoredState.Configurations)
            guard.OnConfigurationChanged(entry.Configuration);
        return guard;
    }

    private (StartPlan Plan, MarkerFacts Markers) PrepareRecovery()
    {
        StartPlan plan = entryStore.PrepareStart(
            options.NodeId, machineRunner.DurablePosition, machineRunner.InitialPosition, machineRunner.SupportsSnapshots);
        MarkerFacts markers = StartFactReader.ReadMarkers(host.RootDirectory, id, entryStore, host.Incarnation);
        bool canAskPeers = StartFactReader.MayLackVoters(entryStore, options.NodeId, hasNetwork: !host.Transport.IsStandalone);
        plan = StartPolicy.PlanSecondLeader(markers).Then(StartPolicy.AskBeforeRefusing(plan, canAskPeers));
        if (plan.IsRefusal)
            throw CreateRefusal(plan.Reason);
        SplitBrain = new SplitBrainRecords(id, host, entryStore, markers, SharesHost)
        {
            PendingRefusal = plan.Action == StartAction.AskPeers ? CreateRefusal(plan.Reason) : null,
        };
        if (plan.Reason == StartReason.LostState)
        {
            NodeLog.DamageReported(
                host.Logger, options.NodeId, id, $"{entryStore.StatePath ?? "the state"} is missing or too old for the log",
                "It rejects requests until the state is rebuilt from another member's.");
        }
        return (plan, markers);
    }

    private RaftKvException CreateRefusal(StartReason reason) => reason == StartReason.SecondLeader
        ? StartRefusals.SecondLeader(host.RootDirectory.Path, options.NodeId, id, SharesHost)
        : entryStore.CreateRefusal(reason, machineRunner.InitialPosition);

    // At least two election timeouts, because a shorter outage may be only a process pause.
    private long ToUnreachableTimeoutTicks(TimeSpan timeout) =>
        Math.Max((long)Math.Ceiling(timeout / options.TickInterval), 2L * options.ElectionTicks);

    private DriverConnectionOptions CreateConnectionOptions(RaftCore core, MemberListRecorder memberLists) => new()
    {
        IsStandalone = host.Transport.IsStandalone,
        SharesHost = SharesHost,
        Links = host.Links,
        WasForgotten = SharesHost && WalGroupIdMapper.IsForgotten(host.Log, id),
        TakeMembersWithData = () => host.IdentityTracker.TakeMembersWithData(id),
        IsAwaitingHasDataReport = host.IdentityTracker.IsHandshakePending,
        MayLackLeaseReads = options.LeaseReads ? host.Transport.MayLackLeaseReads : null,
        BeforeStoringConfiguration = (sender, list) => memberLists.BeforeStoring(sender, list, isLogEmpty: core.Status.Last.Index == LogIndex.Zero),
        IsInherited = memberLists.IsInherited,
    };

    private DriverAutopilotOptions CreateAutopilotOptions() => new()
    {
        CampaignsAtStartup = options.AutomaticVoterCount > 0 && options.ElectionDelayTicks == 0,
        PodOrdinal = PodOrdinalParser.OrdinalOf(options),
    };

    private DriverIntegrityOptions CreateIntegrityOptions(InitialStateGuard? initialStateGuard, DataGapTracker? dataGap) => new()
    {
        DataGap = dataGap,
        SetLogAndStateAside = logSink.SetLogAndStateAside,
        SplitBrain = SplitBrain,
        RefuseEmptyMember = initialStateGuard is null ? null : initialStateGuard.RefuseEmptyMember,
        FirstSliceStart = Store?.Integrity.NextSliceStart ?? default,
        GetStateDamage = Store is null ? null : () => machineRunner.StateCorruptionError,
        IsApplyHalted = () => machineRunner.IsHaltedForRepair,
        GetPartialRestoreReason = Store is null ? null : () => Store.RestoreGate.PartialRestoreReason,
    };

    private DriverDiskSpaceOptions CreateDiskSpaceOptions() => new()
    {
        IsLogOrStateOutOfRoom = () => diskSpace.IsLogOrStateOutOfRoom,
        ShouldKeepLessLog = () => diskSpace.ShouldKeepLessLog,
        TakeReleaseRequest = TakeReleaseRequest,
        ReducedLogBytesKeptMax = options.LogSegmentBytes / 2,
        GetLogFullReason = () => host.LogWriteWorker.DiskFullReason,
        IsWaitingForSnapshotSpace = Store is null ? null : () => Store.Snapshots.IsWaitingForSnapshotSpace,
    };

    private DriverErasureOptions CreateErasureOptions() => new()
    {
        GetErasureReleaseIndex = GetErasedThroughIndex,
        WitnessEraser = WitnessEraser,
        CreateMemberRemovalCommand = Store is null ? null : Store.Erasure.CreateMemberRemovalCommand,
    };

    private RaftOptions CreateCoreOptions(long sessionId, long incarnation, InitialStateGuard? initialStateGuard, DataGapTracker? dataGap) => new()
    {
        Self = options.NodeId,
        Group = id,
        Session = sessionId,
        Incarnation = incarnation,
        GroupIdentity = host.Scheduler.NextRandom() | 1,
        MayCampaignUnrecorded = _memberLists.MayCampaignUnrecorded,
        MayLead = () => dataGap is not { HasGap: true },
        ElectionTicks = options.ElectionTicks,
        HeartbeatTicks = options.HeartbeatTicks,
        ElectionDelayTicks = options.ElectionDelayTicks,
        LeaseReads = options.LeaseReads,
        Formats = options.SupportedLogFormats,
        RaisesFormat = options.ActivatesFormats,
        QuiesceTicks = options.QuiesceTicks,
        MessageBytesMax = options.TestHooks?.MessageBytesMax ?? DefaultMessageBytesMax,
        EntryBytesMax = Command.ConfigurablePayloadBytesMax + CommandEnvelopeCodec.HeaderBytes,
        PendingReadsMax = options.PendingReadsMax,
        ForwardedProposalsMax = options.PendingProposalsMax,
        NeedsInitialSnapshot = initialStateGuard is null ? null : initialStateGuard.NeedsSnapshot,
        AdmitsForwardedProposal = envelope =>
            Store is null || Store.RestoreGate.AdmitsForwardedCommand(envelope[Math.Min(envelope.Length, CommandEnvelopeCodec.HeaderBytes)..]),
        // A follower with the same memory budget would drop anything beyond this, and all later entries would have to be reread and resent.
        InflightBytesMax = Math.Min(DefaultInflightBytesMax, host.MemoryBudget.EntryLimiter.SingleGroupUnwrittenBytesMax),
    };
}
