using RaftKv.Raft;
using RaftKv.Raft.Membership;
using static RaftKv.Node.Start.StartAction;
using static RaftKv.Node.Start.StartReason;

namespace RaftKv.Node.Start;

/// <summary>Decides how a member starts. It reads and writes nothing: <c>MemberStarter</c> carries the plans out.</summary>
/// <remarks>
/// The stages run in the order of this file, because opening one thing reveals the facts about the next. Stages 1 to 4 run once for the data
/// directory, and the others for each group. In each stage, the first rule that applies wins. Resume means that the stage has no objection.
/// <para>A file that cannot be read never counts as missing: the start fails with the system's error. The files LOCK, log.created and
/// store.created are recreated if only they are missing.</para>
/// </remarks>
internal static class StartPolicy
{
    // A member that has lost its log or its identity has forgotten its votes. Only a quorum without it can readmit it, which takes two others.
    public const int OthersToReadmit = 2;

    /// <summary>Stage 1: is this the member's directory?</summary>
    public static StartPlan PlanDirectory(DirectoryFacts facts) => facts switch
    {
        // Starting empty would hide the data that the user meant. Next step: use another directory, or convert the data.
        { HasServerData: true } => new(Refuse, ServerData),
        { HasLocalStore: true } => new(Refuse, LocalStore),

        // The file "founding" exists, and "identity" does not. Next step: repeat the restore.
        { HasUnfinishedRestore: true } => new(Refuse, UnfinishedRestore),

        // Next step: put an intact "identity" back, or correct the settings.
        { Identity: IdentityCondition.Unreadable } => new(Refuse, UnreadableIdentity),
        { Identity: IdentityCondition.OtherCluster } => new(Refuse, OtherCluster),
        { Identity: IdentityCondition.OtherMember } => new(Refuse, OtherMember),

        // Without it, the member could agree to a second list of initial members. Next step: delete the file.
        { HasUnreadableBinding: true, UsesDiscovery: true } => new(Refuse, UnreadableBinding),

        // A move or a copy was interrupted. Next step: finish it.
        { IsPartial: true } => new(Refuse, PartialDirectory),

        // Stage 4 decides about a missing identity.
        _ => new(Resume),
    };

    /// <summary>Stage 1, only if the directory has no identity: would a new member be a second store? Nothing has been written yet.</summary>
    /// <remarks>
    /// An objection to bootstrapping (<see cref="NewStoreChecks"/>) refuses only a member that is alone. One with peers may replace a lost disk, so
    /// it waits for their cluster instead.
    /// </remarks>
    public static StartPlan PlanNewDirectory(NewDirectoryFacts facts) => facts switch
    {
        // The setting for the directory is blank. Next step: set DataDirectory.
        { MayBeMisplaced: true } => new(Refuse, MisplacedDirectory),

        // Each replica would be a cluster of its own. Next step: set Peers, or set Voters to 1.
        { ExpectsMembers: true, NamesMembers: false, Voters: not 1 } => new(Refuse, MissingMembers),
        _ => new(Resume),
    };

    /// <summary>Stage 2: is the log where the settings say? A log in wal/ is moved to a newly configured place.</summary>
    public static StartPlan PlanLogLocation(LogLocationFacts facts) => facts switch
    {
        // Next step: restore the previous OpenLog or LogDirectory.
        { Recorded: LogPlace.CustomStore, Configured: not LogPlace.CustomStore } => new(Refuse, LogIsInCustomStore),
        { Recorded: LogPlace.OtherFolder, Configured: LogPlace.CustomStore } => new(Refuse, LogIsInOtherFolder),

        // The place has not been opened yet. It may be, and this stage then runs again.
        { Owner: LogOwner.Unknown } => new(Resume),

        // A member whose "identity" is missing cannot recognize its own log in LogDirectory or a custom store, so it ends here too.
        { Owner: LogOwner.OtherMember } => new(Refuse, LogOfOtherMember),

        // A manual move was interrupted. Nothing is lost, so other members never repair this. Next step: finish the move.
        { IsSplit: true } => new(Refuse, SplitLog),

        // The log or its file "owner" is missing from LogDirectory, or the custom store is empty. The disk may only be unmounted, so other members
        // never repair this. Next step: mount the disk, or move both directories aside and start empty.
        { Recorded: not LogPlace.DataDirectory } and ({ Owner: LogOwner.Nobody } or { HasLog: false }) => new(Refuse, LogNotAtItsLocation),

        // The move would overwrite a log. Next step: name an empty place.
        { Recorded: LogPlace.DataDirectory, Configured: not LogPlace.DataDirectory }
            and ({ Owner: LogOwner.Nobody, HasLog: true } or { Owner: LogOwner.ThisMember }) => new(Refuse, UnownedLog),
        _ => new(Resume),
    };

    /// <summary>Stage 3: was a forced new cluster interrupted? The file "identity.next" shows that it has taken effect.</summary>
    public static StartPlan PlanOperation(DirectoryFacts facts) => facts switch
    {
        // Next step: repeat raftkv force-new-cluster.
        { HasUnfinishedForce: true, CannotRaiseRevision: true } => new(Refuse, UnfinishedForce),
        { HasUnfinishedForce: true } => new(FinishOperation, UnfinishedForce),
        _ => new(Resume),
    };

    /// <summary>Stage 4: has the member lost its log or its identity?</summary>
    /// <remarks>
    /// The log is Missing if wal/ has no segment, although "log.created" exists, or "identity" and files in store/ do. Otherwise a directory without
    /// a log counts as new. A repair keeps the old files as *.wal.damaged, and the member waits until the others have readmitted it. The next step
    /// after a refusal is to put the files back, to rejoin with an empty directory, or to restore a backup.
    /// </remarks>
    public static StartPlan PlanLog(LogFacts facts)
    {
        bool canBeReadmitted = facts.OtherMembers >= OthersToReadmit;
        return facts switch
        {
            // A custom log store would receive a copy of the new log, without the evidence of the loss.
            { Log: LogCondition.Missing } => RepairIf(canBeReadmitted && facts is { HasIdentity: true, MovesToCustomStore: false }, LostLog),
            { Log: LogCondition.Unreadable } => RepairIf(canBeReadmitted, UnreadableLog),
            { Log: LogCondition.LostWrites } => RepairIf(canBeReadmitted, LostWrites),

            // The member keeps its log, and takes a new identity.
            { Log: LogCondition.Present, HasIdentity: false } => RepairIf(canBeReadmitted, LostIdentity),
            _ => new(Resume),
        };
    }

    /// <summary>Counts the other members for stage 4. The log cannot be asked there, so the settings decide.</summary>
    public static int CountOtherMembers(MemberSetting setting, int listedMembers, int voters, bool isMemberOne) => setting switch
    {
        // A store that ran alone and then got Peers keeps ID 1, and may have the only copy.
        MemberSetting.Discovers when isMemberOne || voters == 1 => 0,

        // The number is unknown, so the member tries a repair.
        MemberSetting.Discovers or MemberSetting.Joins => OthersToReadmit,
        _ => Math.Max(0, listedMembers - 1),
    };

    /// <summary>Stage 5: who are the group's members?</summary>
    public static StartPlan PlanGroup(GroupFacts facts) => facts switch
    {
        // Next step: remove the setting, or join with an empty directory.
        { IsInLog: true, Setting: MemberSetting.Joins, WasAlwaysAlone: true } => new(Refuse, BootstrappedAlone),
        { IsInLog: true, Setting: MemberSetting.Joins or MemberSetting.Discovers } => new(Resume),

        // The unknown members could bootstrap a second cluster. Next step: add them instead of listing them. A few only cause a warning.
        { IsInLog: true, Unknown: UnknownShare.HalfOrMore } => new(Refuse, UnknownMembers),
        { IsInLog: true, Unknown: UnknownShare.Few } => new(Resume, UnknownMembers),
        { IsInLog: true } => new(Resume),

        // From here on, the log has nothing of the group, as in an empty directory. With Peers, BootstrapPolicy decides the rest.
        { Setting: MemberSetting.Discovers } => new(Discover),
        { Setting: MemberSetting.Joins } => new(Join),

        // A member that lists only itself may have lost its disk after its cluster had grown. The others then still dial it.
        { Heard: Heard.Cluster } => new(Join, DialedByCluster),
        { Setting: MemberSetting.Alone, CanBeDialed: true, IsSecondCluster: false, Heard: Heard.NotListened } => new(ListenFirst),
        { ReplacesLostLog: true } => new(Repair, LostLog),

        // Nothing is bootstrapped before the remaining stages and QueriesOtherMembers allow it.
        _ => new(Bootstrap),
    };

    /// <summary>Stage 6: has the group lost the files that were placed at position zero?</summary>
    /// <remarks>
    /// A member without a log is readmitted, and then gets the state as a new member does. Next step after a refusal: put the files back.
    /// </remarks>
    public static StartPlan PlanInitialState(InitialStateFacts facts) =>
        facts is { IsMarked: true, HasFiles: false, IsInLog: true, IsDistrusted: false } ? new(Refuse, LostState) : new(Resume);

    /// <summary>Stage 6, only if the file "second-cluster" exists: another cluster's leader has claimed this member while it was alone.</summary>
    public static StartPlan PlanSecondCluster(bool wasRestored, Heard heard) => (wasRestored, heard) switch
    {
        // Only the file "restored" proves an operator's decision, because the setting Restore also acts after a disk is lost. Such a cluster runs,
        // and "second-cluster" is deleted, once the old cluster no longer dials it.
        (true, Heard.NotListened) => new(ListenFirst, SecondCluster),
        (true, Heard.Nobody) => new(Resume),

        // Next step: stop the old cluster if this one was restored. Otherwise rejoin with an empty directory, or force a new cluster.
        _ => new(Refuse, SecondCluster),
    };

    /// <summary>Stage 7, only if the group's log is damaged, lacks a segment, or replaces a lost one. Stage 8 follows after the repair.</summary>
    public static StartPlan PlanLogDamage(LogDamageFacts facts) => facts switch
    {
        // The entries cannot be fetched, but they are no longer needed, so the log is released past them.
        { IsExtentKnown: true, CheckpointHasEntries: true } and ({ IsSoleMember: true } or { AcceptsEntries: false }) =>
            new(Resume, CheckpointHasEntries),

        // Any other member can send the entries. Next step after a refusal: put an intact file back, or restore a backup.
        { IsExtentKnown: true, AcceptsEntries: true } => RepairIf(!facts.IsSoleMember, LostEntries),

        // The other voters must be enough for a quorum, whether they run now or not. Once they have a leader, the member starts a new log that
        // continues its state.
        _ => RepairIf(facts is { IsSoleMember: false, OthersHaveQuorum: true }, LostWrites),
    };

    /// <summary>
    /// A refusal of stage 7 may rest on a list of members that the damage has made too small. It stands unless a peer has a newer committed list.
    /// </summary>
    public static StartPlan AskBeforeRefusing(StartPlan plan, bool canAskPeers) =>
        plan is { IsRefusal: true, Reason: LostWrites } && canAskPeers ? plan with { Action = AskPeers } : plan;

    /// <summary>Stage 8: does the state fit the log?</summary>
    /// <remarks>
    /// The state is store/store.db for a key-value store, store/checkpoint for a state machine in memory, or else the application's own files.
    /// A missing state is an empty one. It fits a log that still begins at entry 1, which is then applied again. Otherwise it is behind the log. A
    /// state can be rebuilt from a complete log, or from the snapshot of another member that is no witness. A witness needs no state.
    /// </remarks>
    public static StartPlan PlanState(StateFacts facts) => facts.State switch
    {
        // This shows before stage 6, when the state is opened. A repair keeps the files as *.damaged.
        StateCondition.Damaged => RepairIf(facts.CanBeRebuilt, DamagedState),
        StateCondition.Distrusted => new(Repair, DamagedState),

        // Next step after a refusal: put the files back, or restore a backup.
        StateCondition.BehindLog => RepairIf(facts.CanBeRebuilt, LostState),

        // The log is missing or too old, or the state is another cluster's.
        StateCondition.AheadOfLog => new(Refuse, StateAheadOfLog),
        _ => new(Resume),
    };

    /// <summary>Stage 9: has this disk led beside its cluster's leader? Its refusal outranks those of stages 7 and 8.</summary>
    /// <remarks>Next step: rejoin with an empty directory. Only a forced new cluster can read the writes that the member has accepted.</remarks>
    public static StartPlan PlanSecondLeader(MarkerFacts markers) => markers.IsSecondLeader ? new(Refuse, SecondLeader) : new(Resume);

    /// <summary>Stage 10, and for each list that the member receives later: does this build support the list's log format?</summary>
    /// <remarks>A node that waits to be added does not know the format yet. Next step after a refusal: install another build.</remarks>
    public static StartPlan PlanFormat(Configuration list, LogFormatRange supportedFormats) =>
        list.Voters.IsEmpty || supportedFormats.Covers(list.Format) ? new(Resume) : new(Refuse, UnsupportedFormat);

    /// <summary>
    /// Whether a member asks the others for an existing cluster before it helps to elect a first leader (<c>DuplicateBootstrapGuard</c>). It cannot
    /// tell a first start from a lost directory. If one of them has the cluster, it waits to be readmitted.
    /// </summary>
    public static bool QueriesOtherMembers(bool isVoter, bool hasEntries) => isVoter && !hasEntries;

    /// <summary>
    /// Whether a member stops if another cluster's leader claims it while it is alone (<c>SoleMemberBootstrapGuard</c>). With Peers, another
    /// deployment may dial an address that one of its members once had.
    /// </summary>
    public static bool StopsWhenClaimed(MemberSetting setting, bool isOnlyGroup) => isOnlyGroup && setting != MemberSetting.Discovers;

    private static StartPlan RepairIf(bool isPossible, StartReason reason) => new(isPossible ? Repair : Refuse, reason);
}
