using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Creates a group's drivers from its log and state machine: one at startup, and a new one after each repair or rebuild.</summary>
internal sealed class NodeDriverFactory(GroupParts group)
{
    private static readonly long DefaultInflightBytesMax = new RaftOptions { Self = default }.InflightBytesMax;
    private static readonly int DefaultMessageBytesMax = new RaftOptions { Self = default }.MessageBytesMax;

    private readonly RaftNodeOptions _options = group.Options;
    private readonly HostRuntime _host = group.Host;
    private readonly EntryStore _entryStore = group.EntryStore;
    private readonly StateMachineRunner _machineRunner = group.MachineRunner;
    private readonly SplittableRandom _random = new((ulong)group.Host.Scheduler.NextRandom());
    private readonly BootstrapObjectionMonitor _bootstrapObjections = new(group.Options.NewStoreChecks.FindBootstrapObjection, group.Host.Scheduler);
    private volatile MemberListRecorder _memberLists = null!;
    private NodeDriver _driver = null!;

    /// <summary>Whether this member belonged to the group, according to its own log, when the last driver was created.</summary>
    public bool WasMemberAtDriverCreation { get; private set; }

    /// <summary>What the last driver created does about its log and its state.</summary>
    public StartPlan RecoveryPlan { get; private set; }

    /// <summary>What the last driver created knows for its checks for a split brain.</summary>
    public SplitBrainRecords SplitBrain { get; private set; } = null!;

    /// <summary>The incarnation of the last driver created.</summary>
    public long LastDriverIncarnation { get; private set; }

    /// <exception cref="RaftKvException"><see cref="StartPolicy"/> refuses the log or the state.</exception>
    public NodeDriver CreateDriver()
    {
        (RecoveryPlan, MarkerFacts markers) = PrepareRecovery();
        long incarnation = LastDriverIncarnation = _entryStore.Incarnation(_host.Incarnation);
        DataGapTracker? dataGap = FindDataGap(incarnation);
        bool isIntact = _entryStore.Repair.Damage.IsNone && !_entryStore.Replacement.IsDistrusted;
        RaftRestore restoredState = isIntact
            ? _entryStore.Restore(_options.NodeId, _machineRunner.InitialPosition)
            : _entryStore.Repair.RestoreMeanwhile(_machineRunner.InitialPosition);
        // Each driver gets a new session, so that it does not receive the results of the previous driver's requests.
        long sessionId = _host.Scheduler.NextRandom();
        _machineRunner.Applier.Begin(sessionId, restoredState);
        SplitBrain.ExamineList(restoredState, isIntact);
        MemberListRecorder memberLists = _memberLists =
            new(group.Id, _host, new MemberIncarnation(_options.NodeId, incarnation), restoredState, markers);
        InitialStateGuard? initialStateGuard = CreateInitialStateGuard(restoredState, markers);
        RaftCore core = new(CreateCoreOptions(sessionId, incarnation, initialStateGuard), restoredState, _random);
        LogIndex? admittedAt = _entryStore.AdmittedAt(_options.NodeId, memberLists.IsInherited);
        NodeDriverOptions driverOptions = new()
        {
            Self = _options.NodeId,
            Group = group.Id,
            Incarnation = incarnation,
            Damage = _entryStore.Repair.Damage,
            IsDistrusted = _entryStore.Replacement.IsDistrusted,
            Rebuilds = _entryStore.Replacement.Rebuilds,
            AttestationTicks = _machineRunner.SupportsConsistencyChecks ? (int)Math.Ceiling(_options.AttestationInterval / _options.TickInterval) : 0,
            ElectionTicks = _options.ElectionTicks,
            HeartbeatTicks = _options.HeartbeatTicks,
            ReplaceVoterTicks = ToUnreachableTimeoutTicks(_options.ReplaceVoterAfter),
            RemoveMemberTicks = ToUnreachableTimeoutTicks(_options.RemoveMemberAfter),
            AdmittedAt = admittedAt,
            IsRemoved = _options.AutomaticVoterCount == 0 && admittedAt is not null
                && _entryStore.Repair.IsRemoved(_options.NodeId, _machineRunner.InitialPosition),
            Voters = _options.AutomaticVoterCount,
            Zone = _options.Zone,
            Host = new GroupDriverHost(group, core, memberLists, initialStateGuard)
            {
                StartedAsJoiner = isIntact && admittedAt is null,
                FirstLeaderMarker = !_options.UsesDiscovery && restoredState.Last == LogIndex.Zero ? _options.NewStoreChecks.FirstLeader : null,
                BootstrapObjections = StartFactReader.ReadSetting(_options) == MemberSetting.Listed ? _bootstrapObjections : null,
            },
            AwaitsAllObjections = _options.NewStoreChecks.DiffersBetweenMembers,
            IgnoresOthersObjections = _options.NewStoreChecks.RestoresBackup,
            Session = sessionId,
            Time = _host.Scheduler,
            RequestTicks = (int)Math.Ceiling(_options.RequestTimeout / _options.TickInterval),
            StopTicks = (int)Math.Ceiling(_options.StopTimeout / _options.TickInterval),
            MachineDurable = _machineRunner.DurablePosition,
            GivesState = _machineRunner.SupportsSnapshots,
            LogBytesKeptMax = _options.LogBytesKeptMax,
            ReleaseEntriesMin = _options.ReleaseEntriesMin,
            ReducedLogBytesKeptMax = _options.LogSegmentBytes / 2,
            IsStandalone = _host.Transport.IsStandalone,
            SharesHost = group.SharesHost,
            WasForgotten = group.SharesHost && WalGroupIdMapper.IsForgotten(_host.Log, group.Id),
            CampaignsAtStartup = _options.AutomaticVoterCount > 0 && _options.ElectionDelayTicks == 0,
            PodOrdinal = PodOrdinalParser.OrdinalOf(_options),
            FirstSliceStart = group.Store?.Integrity.NextSliceStart ?? default,
            Links = _host.Links,
            SplitBrain = SplitBrain,
            DataGap = dataGap,
            WitnessEraser = group.WitnessEraser,
        };
        WasMemberAtDriverCreation = admittedAt is not null || !isIntact;
        INodeObserver observer = _options.TestHooks?.Intercept(group.Publisher, core, driverOptions) ?? group.Publisher;
        _driver = new NodeDriver(driverOptions, core, group.LogSink, _machineRunner.ApplySink, _host.Transport, observer);
        _driver.Start();
        return _driver;
    }

    /// <inheritdoc cref="Discovery.IPeerFinderHost.FindIdentityOverride"/>
    public long? FindIdentityOverride(Configuration configuration) => _memberLists.FindIdentityOverride(configuration);

    private DataGapTracker? FindDataGap(long incarnation)
    {
        if (_options.TestHooks?.IgnoresDataGaps == true)
            return null;
        DataGapTracker dataGap = new(_options.NodeId, incarnation);
        LogPosition machineApplied = _machineRunner.InitialPosition;
        dataGap.Examine(_entryStore, machineApplied);
        // A repair may discard the log, and with it the evidence that an earlier release has applied commands beyond the gap.
        if (!_entryStore.Repair.Damage.IsNone && machineApplied != LogPosition.Zero && dataGap.LacksDataIn(_entryStore.LatestConfiguration))
            _entryStore.Replacement.Distrust();
        // A driver that repairs takes no part in Raft, and its successor examines the result.
        return _entryStore.Repair.Damage.IsNone && !_entryStore.Replacement.IsDistrusted ? dataGap : null;
    }

    private InitialStateGuard? CreateInitialStateGuard(RaftRestore restoredState, MarkerFacts markers)
    {
        if (restoredState.Base.Index > LogIndex.Zero || !(markers.HasInitialState || markers.WasRestored))
            return null;
        InitialStateGuard guard = new(
            group.Id, restoredState.Configuration.Members(), markers.HasInitialState, _machineRunner,
            reason => NodeLog.InitialStateNotSent(_host.Logger, _options.NodeId, group.Id, reason));
        foreach (ConfigurationEntry entry in restoredState.Configurations)
            guard.OnConfigurationChanged(entry.Configuration);
        return guard;
    }

    private (StartPlan Plan, MarkerFacts Markers) PrepareRecovery()
    {
        StartPlan plan = _entryStore.PrepareStart(
            _options.NodeId, _machineRunner.DurablePosition, _machineRunner.InitialPosition, _machineRunner.SupportsSnapshots);
        MarkerFacts markers = StartFactReader.ReadMarkers(_host.RootDirectory, group.Id, _entryStore, _host.Incarnation);
        bool canAskPeers = StartFactReader.MayLackVoters(_entryStore, _options.NodeId, hasNetwork: !_host.Transport.IsStandalone);
        plan = StartPolicy.PlanSecondLeader(markers).Then(StartPolicy.AskBeforeRefusing(plan, canAskPeers));
        if (plan.IsRefusal)
            throw CreateRefusal(plan.Reason);
        SplitBrain = new SplitBrainRecords(group.Id, _host, _entryStore, markers, group.SharesHost)
        {
            PendingRefusal = plan.Action == StartAction.AskPeers ? CreateRefusal(plan.Reason) : null,
        };
        if (plan.Reason == StartReason.LostState)
        {
            NodeLog.DamageReported(
                _host.Logger, _options.NodeId, group.Id, $"{_entryStore.StatePath ?? "the state"} is missing or too old for the log",
                "It rejects requests until the state is rebuilt from another member's.");
        }
        return (plan, markers);
    }

    private RaftKvException CreateRefusal(StartReason reason) => reason == StartReason.SecondLeader
        ? StartRefusals.SecondLeader(_host.RootDirectory.Path, _options.NodeId, group.Id, group.SharesHost)
        : _entryStore.CreateRefusal(reason, _machineRunner.InitialPosition);

    // At least two election timeouts, because a shorter outage may be only a process pause.
    private long ToUnreachableTimeoutTicks(TimeSpan timeout) =>
        Math.Max((long)Math.Ceiling(timeout / _options.TickInterval), 2L * _options.ElectionTicks);

    private RaftOptions CreateCoreOptions(long sessionId, long incarnation, InitialStateGuard? initialStateGuard) => new()
    {
        Self = _options.NodeId,
        Group = group.Id,
        Session = sessionId,
        Incarnation = incarnation,
        GroupIdentity = _host.Scheduler.NextRandom() | 1,
        MayCampaignUnrecorded = _memberLists.MayCampaignUnrecorded,
        MayLead = () => _driver.Serving.MayLead,
        ElectionTicks = _options.ElectionTicks,
        HeartbeatTicks = _options.HeartbeatTicks,
        ElectionDelayTicks = _options.ElectionDelayTicks,
        LeaseReads = _options.LeaseReads,
        CommitsOnFollowers = true,
        Formats = _options.SupportedLogFormats,
        RaisesFormat = _options.ActivatesFormats,
        QuiesceTicks = _options.QuiesceTicks,
        MessageBytesMax = _options.TestHooks?.MessageBytesMax ?? DefaultMessageBytesMax,
        EntryBytesMax = Command.ConfigurablePayloadBytesMax + CommandEnvelopeCodec.HeaderBytes,
        PendingReadsMax = _options.PendingReadsMax,
        ForwardedProposalsMax = _options.PendingProposalsMax,
        NeedsInitialSnapshot = initialStateGuard is null ? null : initialStateGuard.NeedsSnapshot,
        AdmitsForwardedProposal = envelope =>
            group.Store?.RestoreGate.AdmitsForwardedCommand(envelope[Math.Min(envelope.Length, CommandEnvelopeCodec.HeaderBytes)..]) != false,
        // A follower with the same memory budget would drop anything beyond this, and all later entries would have to be reread and resent.
        InflightBytesMax = Math.Min(DefaultInflightBytesMax, _host.MemoryBudget.EntryLimiter.SingleGroupUnwrittenBytesMax),
    };
}
