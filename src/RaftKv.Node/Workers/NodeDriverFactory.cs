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
    private Configuration _lastStoredConfiguration = Configuration.Empty;
    private Configuration? _ownFirstList;

    /// <summary>Whether this member belonged to the group, according to its own log, when the last driver was created.</summary>
    public bool WasMemberAtDriverCreation { get; private set; }

    /// <summary>What the last driver created does about its log and its state.</summary>
    public StartPlan RecoveryPlan { get; private set; }

    /// <summary>The history of the last driver created.</summary>
    public GroupHistory History { get; private set; } = null!;

    /// <summary>The incarnation of the last driver created.</summary>
    public long LastDriverIncarnation { get; private set; }

    /// <inheritdoc cref="DriverErasureOptions.GetErasureReleaseIndex"/>
    public required Func<LogIndex> GetErasedThroughIndex { get; init; }

    /// <summary>The state machine, if it is the key-value store's.</summary>
    public IStoreStateMachine? Store { get; init; }

    /// <inheritdoc cref="DriverConnectionOptions.SharesHost"/>
    public bool SharesHost { get; init; }

    /// <exception cref="RaftKvException">The log cannot be repaired, or the state does not fit it.</exception>
    public NodeDriver CreateDriver()
    {
        RecoveryPlan = PrepareRecovery();
        long incarnation = LastDriverIncarnation = entryStore.Incarnation(host.Incarnation);
        DataGapTracker? dataGap = FindDataGap(incarnation);
        bool isIntact = entryStore.Repair.Damage.IsNone && !entryStore.Replacement.IsDistrusted;
        RaftRestore restoredState = isIntact
            ? entryStore.Restore(options.NodeId, machineRunner.InitialPosition)
            : entryStore.Repair.RestoreMeanwhile(machineRunner.InitialPosition);
        // Each driver gets a new session, so that it does not receive the results of the previous driver's requests.
        long sessionId = host.Scheduler.NextRandom();
        machineRunner.Applier.Begin(sessionId, restoredState);
        History.ExamineList(restoredState, isIntact);
        _ownFirstList = FindOwnFirstList(restoredState);
        InitialStateGuard? initialStateGuard = CreateInitialStateGuard(restoredState);
        RaftCore core = new(CreateCoreOptions(sessionId, incarnation, initialStateGuard, dataGap), restoredState, _random);
        _lastStoredConfiguration = core.Status.Configuration;
        LogIndex? admittedAt = entryStore.AdmittedAt(options.NodeId, IsInherited);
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
                ReportConfiguration(configuration, core.Leader, isIntact && admittedAt is null);
            },
            MembersCommitted = configuration => ReportCommittedConfiguration(configuration, incarnation),
            Outages = () => publisher.ExplainNoLeader(host.DescribeUnreachablePeers()),
            Session = sessionId,
            Time = host.Scheduler,
            RequestTicks = (int)Math.Ceiling(options.RequestTimeout / options.TickInterval),
            StopTicks = (int)Math.Ceiling(options.StopTimeout / options.TickInterval),
            MachineDurable = machineRunner.DurablePosition,
            GivesState = machineRunner.SupportsSnapshots,
            LogBytesKeptMax = options.LogBytesKeptMax,
            ReleaseEntriesMin = options.ReleaseEntriesMin,
            Connections = CreateConnectionOptions(core),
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
    public long? FindIdentityOverride(Configuration configuration) =>
        host.JoinedClusters.FindOverride(id, configuration, new MemberIncarnation(options.NodeId, LastDriverIncarnation));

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

    private InitialStateGuard? CreateInitialStateGuard(RaftRestore restoredState)
    {
        bool isMarked = entryStore.Replacement.HasInitialState;
        if (restoredState.Base.Index > LogIndex.Zero || !(isMarked || entryStore.WasSeeded))
            return null;
        InitialStateGuard guard = new(
            id, restoredState.Configuration.Members(), isMarked, machineRunner,
            reason => NodeLog.InitialStateNotSent(host.Logger, options.NodeId, id, reason));
        foreach (ConfigurationEntry entry in restoredState.Configurations)
            guard.OnConfigurationChanged(entry.Configuration);
        return guard;
    }

    private StartPlan PrepareRecovery()
    {
        StartPlan plan = entryStore.PrepareStart(
            options.NodeId, machineRunner.DurablePosition, machineRunner.InitialPosition, machineRunner.SupportsSnapshots);
        History = new GroupHistory(id, host, entryStore);
        plan = StartPolicy.AskBeforeRefusing(plan, History.MayLackVoters);
        if (plan.Action == StartAction.AskPeers)
            History.PendingRefusal = entryStore.CreateRefusal(plan.Reason, machineRunner.InitialPosition);
        if (plan.IsRefusal)
            throw entryStore.CreateRefusal(plan.Reason, machineRunner.InitialPosition);
        if (plan.Reason == StartReason.LostState)
        {
            NodeLog.DamageReported(
                host.Logger, options.NodeId, id, $"{entryStore.StatePath ?? "the state"} is missing or too old for the log",
                "It rejects requests until the state is rebuilt from another member's.");
        }
        return plan;
    }

    // A configuration from before this member's admission may list the leader at an address that it has left, as a survivor often has. The
    // member's responses would go there, and it would never receive the entry with the new address.
    private void ReportConfiguration(Configuration configuration, NodeId leader, bool startedAsJoiner)
    {
        // After a restart, the member lets the leader introduce itself again, as it did when it was empty.
        if (leader == NodeId.None && startedAsJoiner && IsInherited(configuration))
            configuration = Configuration.Empty;
        bool isAdmitted = leader == options.NodeId || configuration.IncarnationOf(options.NodeId) == LastDriverIncarnation;
        host.OnConfigurationChanged(id, configuration, memberAtKnownAddress: isAdmitted ? NodeId.None : leader);
    }

    private void ReportCommittedConfiguration(Configuration configuration, long incarnation)
    {
        // A member that has replaced its log may know only the members in its settings, or a snapshot from before the cluster had an identity. If it
        // stated those with its new incarnation, the others would reject it as having an unknown history, and could never readmit it.
        long recordedIncarnation = configuration.IncarnationOf(options.NodeId);
        bool hasReplacedLog = recordedIncarnation == 0 ? incarnation != host.Incarnation : incarnation != recordedIncarnation;
        long identity = FindIdentityOverride(configuration) ?? configuration.Identity;
        if (identity != 0 || !hasReplacedLog)
            host.IdentityTracker.OnConfigurationCommitted(id, configuration, incarnation, identity);
    }

    private void RecordJoinedCluster(NodeId sender, Configuration configuration)
    {
        MemberIncarnation self = new(options.NodeId, LastDriverIncarnation);
        long clusterIdentity = host.IdentityTracker.IdentityAccordingTo(sender, id);
        // Most logs begin in a format without identities. Such a configuration matters only if the next one seems to remove this member.
        // With Peers, a member that is removed while it has only such a configuration also needs the identity to be added again.
        if (configuration.Format.Library >= ConfigurationCodec.IdentityFormat || options.UsesDiscovery)
            host.JoinedClusters.RecordIfDifferent(id, configuration, self, clusterIdentity);
        if (_lastStoredConfiguration.IsMember(self.Node) && !configuration.IsMember(self.Node))
            host.JoinedClusters.RecordIfDifferent(id, _lastStoredConfiguration, self, clusterIdentity);
        _lastStoredConfiguration = configuration;
    }

    // Returns the list with which this directory was bootstrapped, seeded or forced, while that is still in effect. A log that begins without a list
    // has received all of its lists, except the one of a forced cluster.
    private Configuration? FindOwnFirstList(RaftRestore restoredState)
    {
        Configuration list = restoredState.ConfigurationAt(restoredState.HardState.Commit);
        bool wasReceived = (restoredState.Configuration.Voters.IsEmpty && list.Voters.Length > 1) || host.JoinedClusters.HasReceivedFirstList(id);
        return IsUnrecordedVoter(list) && !wasReceived ? list : null;
    }

    private bool IsUnrecordedVoter(Configuration list) => list.IsVoter(options.NodeId) && list.IncarnationOf(options.NodeId) == 0;

    // The other initial members may change the list before they have recorded this member's disk, but they cannot leave it alone.
    private bool IsOwnFirstList(Configuration list) => _ownFirstList is { } own && (own.Voters.Length == 1 || list.Voters.Length > 1);

    // Creates a file only where the log will not show that the list was received.
    private void RecordReceivedFirstList(Configuration list, RaftCore core)
    {
        if (IsUnrecordedVoter(list) && !IsOwnFirstList(list) && (list.Voters.Length == 1 || core.Status.Last.Index == LogIndex.Zero))
            host.JoinedClusters.RecordReceivedFirstList(id);
    }

    private bool IsInherited(Configuration configuration) => FindIdentityOverride(configuration) is not null;

    // At least two election timeouts, because a shorter outage may be only a process pause.
    private long ToUnreachableTimeoutTicks(TimeSpan timeout) =>
        Math.Max((long)Math.Ceiling(timeout / options.TickInterval), 2L * options.ElectionTicks);

    private DriverConnectionOptions CreateConnectionOptions(RaftCore core) => new()
    {
        IsStandalone = host.Transport.IsStandalone,
        SharesHost = SharesHost,
        WasForgotten = SharesHost && WalGroupIdMapper.IsForgotten(host.Log, id),
        TakeMembersWithData = () => host.IdentityTracker.TakeMembersWithData(id),
        IsAwaitingHasDataReport = host.IdentityTracker.IsHandshakePending,
        MayLackLeaseReads = options.LeaseReads ? host.Transport.MayLackLeaseReads : null,
        BeforeStoringConfiguration = (sender, configuration) =>
        {
            RecordJoinedCluster(sender, configuration);
            RecordReceivedFirstList(configuration, core);
        },
        IsInherited = IsInherited,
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
        History = History,
        RefuseEmptyMember = initialStateGuard is null ? null : initialStateGuard.RefuseEmptyMember,
        FirstSliceStart = Store?.Integrity.NextSliceStart ?? default,
        GetStateDamage = () => machineRunner.StateCorruptionError,
        IsApplyHalted = () => machineRunner.IsHaltedForRepair,
        GetPartialRestoreReason = () => Store?.RestoreGate.PartialRestoreReason,
    };

    private DriverDiskSpaceOptions CreateDiskSpaceOptions() => new()
    {
        IsLogOrStateOutOfRoom = () => diskSpace.IsLogOrStateOutOfRoom,
        ShouldKeepLessLog = () => diskSpace.ShouldKeepLessLog,
        ReducedLogBytesKeptMax = options.LogSegmentBytes / 2,
        GetLogFullReason = () => host.LogWriteWorker.DiskFullReason,
        IsWaitingForSnapshotSpace = Store is null ? null : () => Store.Snapshots.IsWaitingForSnapshotSpace,
    };

    private DriverErasureOptions CreateErasureOptions() => new()
    {
        GetErasureReleaseIndex = GetErasedThroughIndex,
        CreateMemberRemovalCommand = Store is null ? null : Store.Erasure.CreateMemberRemovalCommand,
    };

    private RaftOptions CreateCoreOptions(long sessionId, long incarnation, InitialStateGuard? initialStateGuard, DataGapTracker? dataGap) => new()
    {
        Self = options.NodeId,
        Group = id,
        Session = sessionId,
        Incarnation = incarnation,
        GroupIdentity = host.Scheduler.NextRandom() | 1,
        MayCampaignUnrecorded = IsOwnFirstList,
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
