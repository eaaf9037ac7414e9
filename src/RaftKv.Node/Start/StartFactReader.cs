using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Gathers facts for <see cref="StartPolicy"/>, for a start and for the offline commands. It writes nothing.</summary>
internal static class StartFactReader
{
    /// <param name="root">The data directory.</param>
    /// <param name="options">The member's settings, or null to assume that they match the directory.</param>
    public static DirectoryFacts ReadDirectory(IStorageDirectory root, RaftNodeOptions? options)
    {
        StorageException? bindingError = FindBindingError(root);
        DirectoryFacts facts = new(
            HasLocalStore: root.Exists(LocalDirectory.MarkerFileName),
            HasUnfinishedRestore: DataDirectorySeeder.IsUnfinished(root),
            HasUnfinishedForce: root.Exists(IdentityFile.PendingFileName),
            CannotRaiseRevision: options is { StoreRecovery: null } && ForceNewClusterOperation.HasRevisionToRaise(root),
            HasUnreadableBinding: bindingError is not null,
            UsesDiscovery: options is { UsesDiscovery: true })
        { BindingError = bindingError };
        try
        {
            facts = facts with { Identity = Compare(IdentityFile.ReadLatest(root), options) };
        }
        catch (Exception error) when (error is StorageException or RaftKvException)
        {
            return facts with { Identity = IdentityCondition.Unreadable, ReadError = error };
        }
        return facts with { IsPartial = !facts.HasUnfinishedRestore && PartialDirectoryDetector.IsPartial(root) };
    }

    public static NewDirectoryFacts ReadNewDirectory(RaftNodeOptions options) => new(
        NamesMembers: options.WaitsToJoin || options.Members.Count > 0, options.Voters,
        ExpectsMembers: options is { ReasonToExpectMembers: not null, Storage: null or OsDirectory },
        MayBeMisplaced: options.NewStoreChecks.DirectoryObjection is not null);

    /// <summary>Returns the place that an identity records for the log.</summary>
    public static LogPlace RecordedLogPlace(NodeIdentity? identity) => identity?.ExternalLogLocation switch
    {
        null => LogPlace.DataDirectory,
        { CustomStoreLogIdentity: null } => LogPlace.OtherFolder,
        _ => LogPlace.CustomStore,
    };

    /// <param name="root">The data directory.</param>
    /// <param name="logFolder">The folder in which the built-in log was last.</param>
    /// <param name="otherMembers">The number of other members.</param>
    public static LogFacts ReadLog(IStorageDirectory root, IStorageDirectory logFolder, int otherMembers)
    {
        LogCondition log = WalInspector.HasLog(logFolder) ? LogCondition.Present
            : LostLogGuard.WasLogCreated(root) ? LogCondition.Missing
            : LogCondition.NeverCreated;
        return new LogFacts(log, otherMembers, HasIdentity: root.Exists(IdentityFile.FileName));
    }

    public static int CountOtherMembers(RaftNodeOptions options, NodeIdentity? identity) =>
        StartPolicy.CountOtherMembers(ReadSetting(options), options.Members.Count, options.Voters, isMemberOne: identity?.NodeId.Value == 1);

    /// <summary>Returns the facts about a group, except those that need the network.</summary>
    /// <param name="log">The group's part of the log.</param>
    /// <param name="recorded">The members that it records, or null.</param>
    /// <param name="configured">The group's configured members, or null if the caller joins or resumes the group.</param>
    /// <param name="options">The member's settings.</param>
    /// <param name="hostIncarnation">The process's incarnation.</param>
    /// <param name="unknownMembers">The configured members that are not among the unchanged initial members.</param>
    public static GroupFacts ReadGroup(
        EntryStore log, PersistedMembership? recorded, NodeId[]? configured, RaftNodeOptions options, long hostIncarnation,
        out NodeId[] unknownMembers)
    {
        if (configured is null)
        {
            unknownMembers = [];
            return new GroupFacts(MemberSetting.Joins, IsInLog: !log.IsFresh, ReplacesLostLog: false, WasAlwaysAlone: false, UnknownShare.None);
        }
        // After a disk replacement, the member may have installed an old snapshot that lists only the initial members.
        NodeId[]? initialMembers = recorded is { HasUnchangedMembers: true } && options.AutomaticVoterCount == 0
            && recorded.LatestConfiguration.Admits(options.NodeId, log.Incarnation(hostIncarnation))
                ? recorded.LatestConfiguration.Members()
                : null;
        unknownMembers = initialMembers is null ? [] : [.. configured.Except(initialMembers).Order()];
        int unknownCount = unknownMembers.Length;
        return new GroupFacts(
            ReadSetting(options),
            IsInLog: !log.IsFresh,
            ReplacesLostLog: log.IsFresh && !log.Repair.Damage.IsNone,
            WasAlwaysAlone: initialMembers is [var onlyMember] && onlyMember == options.NodeId,
            Unknown: unknownCount == 0 ? UnknownShare.None : 2 * unknownCount < configured.Length ? UnknownShare.Few : UnknownShare.HalfOrMore);
    }

    /// <summary>Reads a group's marker files. Their names depend on the log, so read them again after a repair.</summary>
    public static MarkerFacts ReadMarkers(IStorageDirectory root, GroupId group, EntryStore log, long hostIncarnation)
    {
        SplitBrainMarkers splitBrain = new(root, group, log, hostIncarnation);
        return new MarkerFacts(
            WasRestored: DataDirectorySeeder.WasSeeded(root),
            IsSecondCluster: SecondClusterMarker.Exists(root),
            HasInitialState: log.Base.Index == LogIndex.Zero && root.Exists(InitialStateMarker.FileName(group)),
            HasReceivedFirstList: JoinedClusterMarkers.HasReceivedFirstList(root, group),
            splitBrain.HasLedAlone,
            splitBrain.IsSecondLeader,
            splitBrain.WasRefusedForOrigin);
    }

    /// <summary>Call it before the state machine is opened, because that may create empty files.</summary>
    public static InitialStateFacts ReadInitialState(IStorageDirectory root, GroupId group, EntryStore log, MarkerFacts markers) => new(
        markers.HasInitialState, HasFiles: markers.HasInitialState && InitialStateMarker.HasStateFiles(root, group), IsInLog: !log.IsFresh,
        log.Replacement.IsDistrusted);

    /// <summary>Whether the log is damaged, and a peer could show that the cluster has enough voters for a repair after all.</summary>
    public static bool MayLackVoters(EntryStore log, NodeId self, bool hasNetwork) => log.Repair is { Damage.IsNone: false, IsListOutdated: false }
        && MemberListRules.MayLackVoters(log.LatestConfiguration, hasNetwork, EntryRepair.HasQuorumWithout(log.LatestConfiguration, [self]));

    private static StorageException? FindBindingError(IStorageDirectory root)
    {
        try
        {
            _ = BootstrapProposalFile.Read(root);
            return null;
        }
        catch (StorageException error)
        {
            return error;
        }
    }

    public static MemberSetting ReadSetting(RaftNodeOptions options) => options switch
    {
        { UsesDiscovery: true } => MemberSetting.Discovers,
        { WaitsToJoin: true } => MemberSetting.Joins,
        { Members.Count: > 1 } => MemberSetting.Listed,
        _ => MemberSetting.Alone,
    };

    private static IdentityCondition Compare(NodeIdentity? identity, RaftNodeOptions? options)
    {
        if (identity is null)
            return IdentityCondition.Missing;
        if (options is not null && identity.ClusterId != options.ClusterId)
            return IdentityCondition.OtherCluster;
        return options is { UsesDiscovery: false } && identity.NodeId != options.NodeId ? IdentityCondition.OtherMember : IdentityCondition.Matches;
    }
}
