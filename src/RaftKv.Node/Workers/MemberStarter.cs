using System.Net.Sockets;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>Carries out the plans of <see cref="StartPolicy"/>, stage by stage. Every member is opened here, also in the simulator.</summary>
/// <remarks>Some facts show only while a log or a state is being opened. The class that opens it then asks the policy itself.</remarks>
internal static class MemberStarter
{
    /// <summary>Runs the stages for the data directory, and opens all of a host's resources without starting anything.</summary>
    /// <exception cref="RaftKvException">The start is refused.</exception>
    public static HostRuntime OpenHost(RaftNodeOptions options)
    {
        CheckNewDirectory(options);
        DataDirectory directory = LockDirectory(options);
        Stack<IDisposable> openedResources = new([directory]);
        try
        {
            DirectoryFacts facts = StartFactReader.ReadDirectory(directory.Root, options);
            if (StartPolicy.PlanDirectory(facts) is { IsRefusal: true } refusal)
                throw StartRefusals.ForDirectory(refusal.Reason, facts, directory.Root, options);
            // The application's log store may be a database on another machine.
            if (options.OpenLog is not null)
                options.NewStoreChecks.DirectoryAccepted?.TrySetResult();
            bool needsGitIgnore = options.Storage is null && GitIgnoreFile.HidesNothingElseIn(directory.Root);
            directory.OpenLogLocation(options);
            StartPlan operationPlan = ForceNewClusterOperation.ResumeIfInterrupted(directory, facts, options);
            StartPlan logPlan = directory.PlanLog(StartFactReader.CountOtherMembers(options, directory.Identity));
            if (logPlan.Reason == StartReason.LostLog)
                directory.RecordLostLog();
            if (needsGitIgnore)
                GitIgnoreFile.Create(directory.Root);
            options.NewStoreChecks.DirectoryAccepted?.TrySetResult();
            return OpenResources(options, directory, operationPlan.Then(logPlan), openedResources);
        }
        catch
        {
            foreach (IDisposable resource in openedResources)
                resource.Dispose();
            throw;
        }
    }

    /// <summary>Runs the stages for one group, and assembles it without starting it. To listen first, this starts the host and blocks.</summary>
    /// <param name="host">The host that runs the group.</param>
    /// <param name="id">The group's ID.</param>
    /// <param name="members">The configured members, or null if the group must not be bootstrapped.</param>
    /// <param name="options">The group's options.</param>
    /// <param name="openMachine">Opens the state machine. It may inspect the group's part of the log.</param>
    /// <param name="ownsHost">Whether the host exists only for this group and closes with it.</param>
    /// <exception cref="RaftKvException">The start is refused.</exception>
    public static GroupRuntime OpenGroup(
        HostRuntime host, GroupId id, NodeId[]? members, RaftNodeOptions options, Func<EntryStore, IStateMachine> openMachine, bool ownsHost)
    {
        EntryStore log = new(host.Log, id, Configuration.Empty);
        PersistedMembership? recorded = log.MembershipInLog;
        MarkerFacts markers = StartFactReader.ReadMarkers(host.RootDirectory, id, log, host.Incarnation);
        // A list that was received from another member does not show how this member began.
        PersistedMembership? ownMembers = markers.HasReceivedFirstList ? null : recorded;
        GroupFacts facts = StartFactReader.ReadGroup(log, ownMembers, members, options, host.Incarnation, out NodeId[] unknownMembers) with
        {
            CanBeDialed = ownsHost && !host.Transport.IsStandalone && options.Listen is not { Port: 0 },
            IsSecondCluster = ownsHost && markers.IsSecondCluster,
        };
        StartPlan plan = PlanWithListening(host, heard => StartPolicy.PlanGroup(facts with { Heard = heard }));
        if (plan.IsRefusal)
            throw StartRefusals.ForGroup(plan.Reason, recorded!.LatestConfiguration, unknownMembers, options, hostedGroup: ownsHost ? null : id);
        if (plan.Action == StartAction.Bootstrap && facts.Setting == MemberSetting.Alone)
            ThrowIfBootstrapIsObjectedTo(options);
        if (plan.Reason == StartReason.UnknownMembers)
            NodeLog.MembersUnknown(host.Logger, options.NodeId, id, string.Join(", ", unknownMembers));
        if (plan.Reason == StartReason.DialedByCluster)
            NodeLog.RejoinsExistingCluster(host.Logger, options.NodeId);
        if (plan.Action is StartAction.Bootstrap or StartAction.Repair)
            log = new EntryStore(host.Log, id, InitialConfigurationFactory.Create(members!, options, host.Peers.FindAddress));
        foreach (Configuration configuration in recorded?.Configurations ?? [])
            host.IdentityTracker.OnConfigurationChanged(id, configuration);

        log.Replacement.HasInitialState = markers.HasInitialState;
        if (StartPolicy.PlanInitialState(StartFactReader.ReadInitialState(host.RootDirectory, id, log, markers)).IsRefusal)
            throw RaftGroupLog.DamagedLogError(InitialStateMarker.DescribeLoss(host.RootDirectory, id));
        options.NewStoreChecks.FirstLeader?.Load(host.RootDirectory);
        IStateMachine machine = openMachine(log);
        if (facts.IsSecondCluster)
            ResumeSecondCluster(host, markers.WasRestored);
        log.StatePath = StateFileLocator.FilePath(host.RootDirectory, id, machine);
        StateFileLocator.RecordLocation(host.RootDirectory, id, machine);

        // Stages 7 to 10 run whenever the group creates a driver, because they are repeated after each repair.
        GroupRuntime group = new(id, options, host, log, machine, ownsHost)
        {
            IsConfiguredInitialMember = recorded is { HasUnchangedMembers: true } && recorded.LatestConfiguration.IsMember(options.NodeId)
                && !BootstrapProposalFile.Exists(host.RootDirectory),
            IsBootstrapping = plan.Action == StartAction.Bootstrap,
        };
        if (StartPolicy.StopsWhenClaimed(facts.Setting, ownsHost))
            SoleMemberBootstrapGuard.StopWhenClaimed(group);
        plan = host.StartPlan.Then(plan).Then(group.RecoveryPlan);
        NodeLog.StartPlanned(host.Logger, options.NodeId, id, plan);
        return group;
    }

    // Runs without the lock, because locking creates the directory.
    private static void CheckNewDirectory(RaftNodeOptions options)
    {
        StartPlan plan = StartPolicy.PlanNewDirectory(StartFactReader.ReadNewDirectory(options));
        // A member that listens may be dialed by its cluster, so stage 5 decides about it.
        bool bootstrapsAtOnce =
            StartFactReader.ReadSetting(options) == MemberSetting.Alone && options.NewStoreChecks.FindBootstrapObjection is not null
            && options is { Listen: null, ListenSocket: null, OpenTransport: null, Connections: null };
        if (!(plan.IsRefusal || bootstrapsAtOnce) || HasMemberFiles(options))
            return;
        if (plan.IsRefusal)
            throw StartRefusals.ForNewDirectory(plan.Reason, options);
        // Any other objection comes from the backup target.
        if (options.NewStoreChecks.MissingSettings is null)
            options.NewStoreChecks.DirectoryAccepted?.TrySetResult();
        ThrowIfBootstrapIsObjectedTo(options);
    }

    // The later stages have better advice for a member that has lost its identity, or whose restore was interrupted.
    private static bool HasMemberFiles(RaftNodeOptions options) =>
        Array.Exists(
            [IdentityFile.FileName, LostLogGuard.MarkerFileName, DataDirectoryNames.IncompleteRestoreMarker],
            name => options.Storage?.Exists(name) ?? ForeignDataDirectoryGuard.HasFile(options.DataDirectory!, name));

    private static void ThrowIfBootstrapIsObjectedTo(RaftNodeOptions options)
    {
        if (options.NewStoreChecks.FindBootstrapObjection?.Invoke() is { } objection)
            throw StartRefusals.NewStore(options, objection);
    }

    // A server's directory is recognized without the lock, because locking creates a file.
    private static DataDirectory LockDirectory(RaftNodeOptions options)
    {
        if (options.Storage is not null)
            return DataDirectory.LockWithoutVerifying(options.Storage, ownsRoot: false);
        string path = options.DataDirectory!;
        return StartPolicy.PlanDirectory(new DirectoryFacts(ForeignDataDirectoryGuard.HasOnlyServerData(path))).IsRefusal
            ? throw StartRefusals.ServerData(path)
            : DataDirectory.LockWithoutVerifying(OsDirectory.Open(path), ownsRoot: true);
    }

    private static HostRuntime OpenResources(RaftNodeOptions options, DataDirectory directory, StartPlan plan, Stack<IDisposable> openedResources)
    {
        Socket? listener = PeerListenSocketFactory.Open(options);
        if (listener is not null)
            openedResources.Push(listener);
        List<Socket> additionalListeners = AdditionalListenSocketFactory.Open(listener, options);
        additionalListeners.ForEach(openedResources.Push);
        NodeIdentity identity = directory.GetOrCreateIdentity(options);
        options = options.WithNodeId(identity.NodeId);
        WalOptions logOptions = new() { KeepWhatFollowsDamage = true, SegmentBytes = options.LogSegmentBytes, SpareSegmentsMax = 1 };
        logOptions = options.TestHooks?.Intercept(logOptions) ?? logOptions;
        directory.RelocateLog(identity, logOptions);
        DataDirectorySeeder.MarkFinished(directory.Root);
        Scheduler scheduler = Scheduler.FromTimeProvider(options.TimeProvider);
        long openId = options.TestHooks?.LogOpenId ?? scheduler.NextRandom();
        (WriteAheadLog log, Exception? unreadable) = directory.OpenLog(logOptions, StartFactReader.CountOtherMembers(options, identity), openId);
        openedResources.Push(log);
        if (log.Groups.Count == 0 && !directory.Root.Exists(LostLogGuard.MarkerFileName))
            OriginMarkers.CreateDefault(directory.Root);
        LostLogGuard.RecordLogCreated(directory.Root);
        foreach ((GroupId group, string logCopy) in SharedLogSeparator.Separate(log, directory, scheduler.NextRandom))
        {
            NodeLog.DamageReported(
                GuardedLogger.Create(options.LoggerFactory, NodeLog.LoggerCategory), options.NodeId, group, $"the group {SharedLogSeparator.Defect}",
                $"Its files were renamed to *{MachineFiles.AsideSuffix}, and the log was copied to {logCopy}. Start the group with JoinGroupAsync, "
                + "and its other members resend the data. If this host is not a member, call ForgetGroupAsync.");
        }
        HostRuntime host = new(options, directory, identity.DeriveRaftIncarnation(log.Identity), log, listener, additionalListeners)
        {
            StartPlan = unreadable is null ? plan : new StartPlan(StartAction.Repair, StartReason.UnreadableLog),
        };
        if (unreadable is not null)
            NodeLog.LogSetAside(host.Logger, options.NodeId, unreadable.Message);
        return host;
    }

    private static void ResumeSecondCluster(HostRuntime host, bool wasRestored)
    {
        if (PlanWithListening(host, heard => StartPolicy.PlanSecondCluster(wasRestored, heard)).IsRefusal)
            throw SecondClusterMarker.CreateError(host.RootDirectory, host.Options.NodeId);
        SecondClusterMarker.Delete(host.RootDirectory);
    }

    private static StartPlan PlanWithListening(HostRuntime host, Func<Heard, StartPlan> decide)
    {
        StartPlan plan = decide(Heard.NotListened);
        return plan.Action == StartAction.ListenFirst
            ? decide(SoleMemberBootstrapGuard.ListenForCluster(host) ? Heard.Cluster : Heard.Nobody)
            : plan;
    }
}
