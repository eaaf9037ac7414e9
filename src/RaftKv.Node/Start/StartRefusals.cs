using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Turns the refusals of <see cref="StartPolicy"/> into errors that name the files and the next step.</summary>
internal static class StartRefusals
{
    public static Exception ForDirectory(StartReason reason, DirectoryFacts facts, IStorageDirectory root, RaftNodeOptions options) => reason switch
    {
        StartReason.LocalStore => LocalStore(root.Path),
        StartReason.UnfinishedRestore => UnfinishedRestore(root.Path),
        StartReason.PartialDirectory => PartialDirectory(root.Path),
        StartReason.UnreadableIdentity => facts.ReadError!,
        StartReason.UnreadableBinding => facts.BindingError!,
        _ => DirectoryErrors.WrongDirectory(DescribeIdentity(reason, IdentityFile.ReadLatest(root)!, root.Path, options)),
    };

    public static RaftKvException ForNewDirectory(StartReason reason, RaftNodeOptions options)
    {
        string prefix = options.NewStoreChecks.SettingPrefix;
        return NewStore(options, reason == StartReason.MisplacedDirectory
            ? options.NewStoreChecks.DirectoryObjection!
            : $"{options.ReasonToExpectMembers} and no setting names other members. Each replica would have its own data, and grant the same "
                + $"locks. To form or join a cluster, set {prefix}Peers or {prefix}Members. To start a single, empty store, set {prefix}Voters to 1");
    }

    public static RaftKvException NewStore(RaftNodeOptions options, string objection) =>
        DirectoryErrors.WrongDirectory($"No new store is created in {options.DataDirectory ?? options.Storage!.Path}, because {objection}.");

    public static RaftKvException ServerData(string path) => DirectoryErrors.WrongDirectory(
        $"The directory {path} holds the data of raftkv serve or of etcd, which an application cannot open. Use an empty directory, or create "
        + "the application's directory from a snapshot: raftkv snapshot restore FILE --embedded --data-dir=NEW.");

    public static RaftKvException LocalStore(string path) => DirectoryErrors.WrongDirectory(
        $"The directory {path} holds a LocalStore, which a member cannot open. Use another directory. To move the data, read it with "
        + "LocalStore and write it to the new store.");

    public static RaftKvException UnfinishedRestore(string path) => DirectoryErrors.WrongDirectory(
        $"A restore into {path} has failed or was interrupted. Repeat it. To start empty instead, use another directory.");

    public static RaftKvException PartialDirectory(string path) => RaftGroupLog.DamagedLogError(
        $"The directory {path} holds only some of a member's files, and its log (*.wal) is missing. If a move or a copy was interrupted, finish it. "
        + NodeErrorFactory.LostFilesAdvice);

    public static RaftKvException ForLog(StartReason reason, IStorageDirectory root, IStorageDirectory logFolder) => RaftGroupLog.DamagedLogError(
        reason == StartReason.LostIdentity ? DirectoryErrors.DescribeLostIdentity(root.Path) : LostLogGuard.DescribeLoss(root, logFolder));

    public static RaftKvException ForGroup(
        StartReason reason, Configuration recorded, NodeId[] unknownMembers, RaftNodeOptions options, GroupId? hostedGroup)
    {
        string directory = options.DataDirectory ?? options.Storage!.Path;
        if (hostedGroup is { } group)
        {
            string conflict = reason == StartReason.BootstrappedAlone
                ? "the host is set to join an existing cluster"
                : $"the call also names {MemberListFormatter.Format(unknownMembers)}, which would bootstrap a second group. An empty list names all "
                    + "hosts in Members";
            return DirectoryErrors.WrongDirectory(
                $"The directory {directory} holds group {group}, which was bootstrapped with {MemberListFormatter.Format(recorded.Members())}, but "
                + $"{conflict}. To resume the group, call JoinGroupAsync instead of StartGroupAsync. To add hosts, call ClusterMembers.AddAsync.");
        }
        if (reason == StartReason.BootstrappedAlone)
        {
            return DirectoryErrors.WrongDirectory(
                $"The directory {directory} holds a cluster that member {options.NodeId} bootstrapped alone, and cannot join another "
                + "one. To keep its data, remove JoinsExisting and JoinThrough. To join, start the member with another, empty directory.");
        }
        (NodeId first, string members) = (recorded.Members()[0], MemberListFormatter.Format(recorded.Members()));
        string addressAdvice = recorded.AddressOf(first) is null ? $"give member {first} its address with ClusterMembers.MoveAsync, " : "";
        return DirectoryErrors.WrongDirectory(
            $"The directory {directory} holds a cluster bootstrapped with {members}, "
            + $"but Members also lists {MemberListFormatter.Format(unknownMembers)}, which would bootstrap a second cluster. To keep the data, "
            + $"leave only {members} in Members, {addressAdvice}and add the others with ClusterMembers.AddAsync or JoinThrough. "
            + "For a new, empty cluster, give all members other directories.");
    }

    /// <param name="path">The restored directory.</param>
    /// <param name="self">The restored member.</param>
    /// <param name="evidence">What shows that the other cluster runs, as the rest of a sentence about that cluster.</param>
    public static RaftKvException BesideOldCluster(string path, NodeId self, string evidence) => DirectoryErrors.WrongDirectory(
        $"Member {self} does not serve the restored cluster in {path}, because a cluster with the same name {evidence}. That cluster may have "
        + "newer data. To rejoin it, move the directory aside and keep it, and start the member with an empty one. To replace it with the restored "
        + "data, keep this directory. Stop the members of the old cluster permanently, and then start this member again.");

    public static RaftKvException SecondLeader(string path, NodeId self, GroupId group, bool sharesHost) => DirectoryErrors.WrongDirectory(
        $"Member {self} does not serve group {group} from {path}, because it has led as the only voter, although its cluster has other voters. Its "
        + "disk has lost flushed data, or is an older copy. The writes that it has accepted since exist only in this directory. "
        + (sharesHost
            ? $"To rejoin, {NodeErrorFactory.ReplaceGroupAdvice} To read those writes, run raftkv force-new-cluster on the copy."
            : "Move the directory aside and keep it, and start the member with an empty one while the others have a quorum. To read those writes, "
                + "give the old directory another cluster name with raftkv force-new-cluster."));

    public static RaftKvException OtherOrigin(
        string path, (NodeId Id, GroupOrigin Origin) self, (NodeId Id, GroupOrigin Origin) leader, GroupId group, bool sharesHost)
    {
        // Members without Follows use terms that the other system may have used too, so equal positions need not be equal entries.
        string cause = self.Origin.DiffersInFollows(leader.Origin)
            ? "Only one of the two was prepared with FoundedGroup.Follows. Set Follows on all members or on none, also on those without a log tail. "
            : "";
        return DirectoryErrors.WrongDirectory(
            $"Member {self.Id} does not serve group {group}, because its data in {path} began from {self.Origin}, but that of its leader, member "
            + $"{leader.Id}, began from {leader.Origin}. {cause}Nothing was deleted, and either side may hold the only real data. To keep this "
            + (sharesHost
                ? $"member's data, propose it to a new group with a new ID. To keep the leader's data, {NodeErrorFactory.ReplaceGroupAdvice}"
                : "member's data, stop the others, move their directories aside, and prepare them as this one was prepared. To keep the leader's "
                    + "data, move this directory aside, and start the member with an empty one while the others have a quorum."));
    }

    private static string DescribeIdentity(StartReason reason, NodeIdentity identity, string path, RaftNodeOptions options) => reason switch
    {
        StartReason.OtherCluster => $"The directory {path} belongs to cluster {identity.ClusterId}, not to {options.ClusterId}. "
            + "Correct the cluster's name, or use another directory.",
        StartReason.OtherMember => $"The directory {path} belongs to node {identity.NodeId}, not to node {options.NodeId}. "
            // Such a large ID was generated, not configured.
            + (identity.NodeId.Value > int.MaxValue
                ? "If the directory was used with Peers, set Peers again."
                : "Correct the node's ID, or use another directory."),
        _ => $"Forcing the new cluster {identity.ClusterId} in {path} was interrupted before the revision of its key-value "
            + "store was raised. Repeat raftkv force-new-cluster or StoreRecovery.ForceNewCluster with that name.",
    };
}
