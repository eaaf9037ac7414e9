using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Node.Start;

/// <summary>Rehearses a stopped member's start on scratch copies, and reports the missing files, the unfinished repairs and the plan.</summary>
internal sealed class StoppedMemberChecker
{
    private const string RepairAdvice = "If the other members have a quorum, start the member, and they complete the repair. Otherwise use another "
        + "survivor or a backup. " + NodeErrorFactory.SalvageAdvice;

    private readonly IStorageDirectory _root;
    private readonly Action<IStorageDirectory>? _openStore;
    private readonly NodeId _self;
    private readonly long _hostIncarnation;
    private readonly List<string> _dependencies = [];

    /// <param name="root">The data directory, locked.</param>
    /// <param name="log">Its log, or null if that is in a custom log store.</param>
    /// <param name="openStore">Opens and closes a key-value store as a start does. Null if the stores are known to be intact.</param>
    public StoppedMemberChecker(IStorageDirectory root, ScratchLog? log, Action<IStorageDirectory>? openStore = null)
    {
        _root = root;
        _openStore = openStore;
        NodeIdentity? identity = IdentityFile.Read(root);
        _self = identity?.NodeId ?? NodeId.None;
        _hostIncarnation = identity?.DeriveRaftIncarnation(log?.Log.Identity ?? 0) ?? 0;
        DirectoryFacts directory = StartFactReader.ReadDirectory(root, options: null);
        StartPlan directoryPlan = StartPolicy.PlanDirectory(directory).Then(StartPolicy.PlanOperation(directory));
        if (directory.HasUnfinishedForce)
            _dependencies.Add("whether the program can complete the forced new cluster");
        if (directory.IsPartial && identity is not null)
            StateDefects.Add(StartRefusals.PartialDirectory(root.Path).Message);
        if (directory.BindingError is { } bindingError)
        {
            StateDefects.Add(bindingError.Message);
            _dependencies.Add("whether Peers is set, which refuses the damaged file binding");
        }
        StartPlan groupPlan = directory.HasUnfinishedForce ? default : CheckSecondCluster();
        if (log is null)
            _dependencies.Add("the custom log store");
        else
            groupPlan = groupPlan.Then(CheckLog(log));

        LogFacts logFacts = log?.Facts ?? new LogFacts(LogCondition.Present, OtherMembers: 0);
        StartPlan PlanWith(int others) => directoryPlan.Then(StartPolicy.PlanLog(logFacts with { OtherMembers = others })).Then(groupPlan);
        Forecast = new StartForecast(
            PlanWith(0), PlanWith(StartPolicy.OthersToReadmit), _self.Value == 1, directoryPlan.IsRefusal ? [] : [.. _dependencies.Distinct()]);
    }

    /// <summary>What the log has lost, beyond its damaged records.</summary>
    public List<string> LogDefects { get; } = [];

    /// <summary>A lost identity, and each state that is unreadable, missing or untrusted, does not fit its log, or is a second cluster's.</summary>
    public List<string> StateDefects { get; } = [];

    /// <summary>Why intact files may still not be enough to serve, or null.</summary>
    public string? Warning { get; private set; }

    public StartForecast Forecast { get; }

    private StartPlan CheckSecondCluster()
    {
        if (!SecondClusterMarker.Exists(_root))
            return default;
        StartPlan plan = StartPolicy.PlanSecondCluster(DataDirectorySeeder.WasSeeded(_root), Heard.NotListened);
        if (plan.IsRefusal)
            StateDefects.Add(SecondClusterMarker.CreateError(_root, _self).Message);
        else
            _dependencies.Add("whether the old cluster still runs");
        return plan;
    }

    private StartPlan CheckLog(ScratchLog log)
    {
        if (log.Facts.Log == LogCondition.Missing)
            LogDefects.Add(LostLogGuard.DescribeLoss(_root, log.Folder));
        else if (log.Unreadable is not null)
            LogDefects.Add(log.Unreadable.Message);
        else if (!log.Facts.HasIdentity)
            StateDefects.Add(DirectoryErrors.DescribeLostIdentity(_root.Path));

        IReadOnlyList<GroupId> storedGroups = WalGroupIdMapper.ListStoredGroups(log.Log);
        StartPlan plan = new(storedGroups.Count == 0 ? StartAction.Bootstrap : StartAction.Resume);
        GroupId[] sharingGroups = [.. WalGroupIdMapper.FindSharedIds(log.Log).SelectMany(static sharing => sharing).Intersect(storedGroups)];
        foreach (GroupId group in sharingGroups)
        {
            LogDefects.Add($"Group {group} {SharedLogSeparator.Defect}. The next start sets that data aside, and the other members resend theirs.");
            plan = plan.Then(new StartPlan(StartAction.Repair, StartReason.LostLog));
        }
        foreach (GroupId group in storedGroups.Union(StateFileLocator.ListGroups(_root)).DefaultIfEmpty().Except(sharingGroups))
        {
            EntryStore entries = new(log.Log, group, Configuration.Empty);
            if (log.Facts.Log == LogCondition.Present && entries.Repair.Damage.IsDoubtful)
            {
                string loss = entries.Repair.IsWholeLogLost ? UnfinishedRepairs.LostLog : "may have lost its last log entries, or its term and vote";
                LogDefects.Add($"Group {group} {loss}. {RepairAdvice}");
            }
            if (_self != NodeId.None && entries.LatestConfiguration is { Voters.IsEmpty: false } members && !members.IsMember(_self))
            {
                Warning ??= $"The log of group {group} does not list member {_self}, so the member serves only after a leader adds it. It is "
                    + $"joining or was removed, or a start has replaced a lost file {IdentityFile.FileName}. {NodeErrorFactory.SalvageAdvice}";
            }
            using IStorageDirectory stateFolder = StateFileLocator.OpenFolderForReading(_root, group);
            plan = plan.Then(CheckGroup(new StoredGroup(group, _root, stateFolder, entries)));
        }
        return plan;
    }

    private StartPlan CheckGroup(StoredGroup group)
    {
        EntryStore log = group.Log;
        MarkerFacts markers = StartFactReader.ReadMarkers(_root, group.Id, log, _hostIncarnation);
        log.Replacement.HasInitialState = markers.HasInitialState;
        if (StartPolicy.PlanInitialState(StartFactReader.ReadInitialState(_root, group.Id, log, markers)) is { IsRefusal: true } lostState)
        {
            StateDefects.Add(InitialStateMarker.DescribeLoss(_root, group.Id));
            return lostState;
        }
        LogPosition? knownPosition = LogPosition.Zero;
        int earlierDefectCount = StateDefects.Count;
        try
        {
            knownPosition = ReadStatePosition(group);
            if (UnfinishedRepairs.DescribeState(log, group.StateFolder, () => knownPosition) is { } setAside)
                StateDefects.Add($"{setAside} {RepairAdvice}");
        }
        catch (StorageCorruptException damage)
        {
            StateDefects.Add($"{group.StateFolder.Path}: {damage.Message}");
            if (log.Repair.IsWholeLogLost)
                _dependencies.Add("whether the settings list another member that stores data");
            if (log.Replacement.PlanDamagedState(_self) is { IsRefusal: true } refusal)
                return refusal;
            log.Replacement.Distrust();
        }

        // The library's own state machines have snapshots. Any other state is assumed to fit.
        LogPosition applied = knownPosition ?? log.Base;
        StartPlan plan = log.PrepareStart(_self, applied, applied, supportsSnapshots: true);
        if (knownPosition is null && !log.IsFresh)
            _dependencies.Add("the application's own state machine");
        if (_self == NodeId.None && plan.Action != StartAction.Resume)
            _dependencies.Add("the member's ID");
        if (plan.Reason is StartReason.LostState or StartReason.StateAheadOfLog)
            StateDefects.Add(log.CreateRefusal(plan.Reason, applied).Message);
        else if (log.Replacement.IsDistrusted && StateDefects.Count == earlierDefectCount)
            StateDefects.Add($"The state in {group.StateFolder.Path} was found to be damaged, or to differ from the majority's. {RepairAdvice}");
        return CheckSplitBrain(group, plan).Then(CheckFormat(log.LatestConfiguration));
    }

    private StartPlan CheckSplitBrain(StoredGroup group, StartPlan recoveryPlan)
    {
        MarkerFacts markers = StartFactReader.ReadMarkers(_root, group.Id, group.Log, _hostIncarnation);
        bool canAskPeers = StartFactReader.MayLackVoters(group.Log, _self, hasNetwork: true);
        StartPlan plan = StartPolicy.PlanSecondLeader(markers).Then(StartPolicy.AskBeforeRefusing(recoveryPlan, canAskPeers));
        if (plan.Reason == StartReason.SecondLeader)
            StateDefects.Add(StartRefusals.SecondLeader(_root.Path, _self, group.Id, sharesHost: group.Id != default).Message);
        if (plan.Action == StartAction.AskPeers)
            _dependencies.Add("the peers, which repair the log if they know more voters than it does");
        if (markers.WasRefusedForOrigin)
        {
            Warning ??= $"Group {group.Id} has stopped once, because its leader's data began from another state than this member's. It stops again "
                + "unless one side has been prepared again since.";
        }
        return plan;
    }

    // Only the application knows which formats its state machine supports.
    private StartPlan CheckFormat(Configuration list)
    {
        LogFormatRange supportedFormats = LibraryFormatVersions.CombineWithMachineFormats(list.Format.Machine, list.Format.Machine);
        StartPlan plan = StartPolicy.PlanFormat(list, supportedFormats);
        if (plan.IsRefusal)
            StateDefects.Add(NodeErrorFactory.FormatNotSupported(_self, list.Format, supportedFormats).Message);
        return plan;
    }

    // Returns null for a state machine whose files only the application can read.
    private LogPosition? ReadStatePosition(StoredGroup group)
    {
        IStorageDirectory folder = group.StateFolder;
        bool hasRunOtherMachine = StateFileLocator.HasRunOtherMachine(_root, group.Id);
        // The tool of release 0.4 left an empty store beside the files of a custom state machine.
        bool isStore = folder.Exists(MvccStore.FileName) && (StoreInspector.Inspect(folder).Applied.Index > 0
            || (!hasRunOtherMachine && folder.List().All(static name => name.StartsWith(MvccStore.FileName, StringComparison.Ordinal))));
        if (isStore && !hasRunOtherMachine)
        {
            using OverlayDirectory copy = new(folder);
            _openStore?.Invoke(copy);
        }
        (string Path, LogPosition Applied)? state = StateFileLocator.ReadPosition(_root, group.Id, folder, isStore);
        group.Log.StatePath = state?.Path;
        return state?.Applied;
    }
}
