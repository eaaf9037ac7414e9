using System.Net;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Start;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>A node's log messages. Event IDs are never reused.</summary>
internal static partial class NodeLog
{
    /// <summary>The logger category of all these messages.</summary>
    public const string LoggerCategory = "RaftKv.Node.RaftNode";

    [LoggerMessage(1, LogLevel.Information,
        "Node {Node}, group {Group} of cluster {Cluster} started: term {Term}, log to {Last}, applied to {Applied}")]
    public static partial void Started(ILogger logger, NodeId node, GroupId group, string cluster, Term term, LogPosition last, LogIndex applied);

    [LoggerMessage(2, LogLevel.Information, "Node {Node}, group {Group} stopped")]
    public static partial void Stopped(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(3, LogLevel.Critical, "Node {Node}, group {Group} faulted and rejects all requests until it is restarted: {Reason}")]
    public static partial void Faulted(ILogger logger, Exception exception, NodeId node, GroupId group, string reason);

    [LoggerMessage(4, LogLevel.Information, "Node {Node}, group {Group} is {Role} in term {Term}")]
    public static partial void RoleChanged(ILogger logger, NodeId node, GroupId group, Role role, Term term);

    [LoggerMessage(5, LogLevel.Information, "Node {Node}, group {Group} follows leader {Leader} in term {Term}")]
    public static partial void LeaderKnown(ILogger logger, NodeId node, GroupId group, NodeId leader, Term term);

    [LoggerMessage(140, LogLevel.Information, "Node {Node}, group {Group} has no leader in term {Term}")]
    public static partial void LeaderLost(ILogger logger, NodeId node, GroupId group, Term term);

    [LoggerMessage(6, LogLevel.Warning, "Node {Node}, group {Group} still has no leader in term {Term}")]
    public static partial void LeaderUnknown(ILogger logger, NodeId node, GroupId group, Term term);

    [LoggerMessage(7, LogLevel.Warning, "Node {Node} cut {Bytes} bytes off {File} at offset {Offset}: a crash interrupted the write")]
    public static partial void LogCut(ILogger logger, NodeId node, string file, long offset, long bytes);

    [LoggerMessage(8, LogLevel.Warning, "Node {Node}, group {Group} stopped because it was removed from the cluster")]
    public static partial void Removed(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(9, LogLevel.Information, "Node {Node}, group {Group}: as of entry {Index} {Configuration}")]
    public static partial void MembersChanged(ILogger logger, NodeId node, GroupId group, LogIndex index, string configuration);

    [LoggerMessage(10, LogLevel.Information, "Node {Node}, group {Group} installed a snapshot from another member up to entry {Position}")]
    public static partial void Installed(ILogger logger, NodeId node, GroupId group, LogPosition position);

    [LoggerMessage(11, LogLevel.Warning, "Node {Node}, group {Group} could not install a snapshot from another member: {Reason}")]
    public static partial void InstallFailed(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(30, LogLevel.Information, "Node {Node}, group {Group} joined the cluster through {Address}")]
    public static partial void JoinDone(ILogger logger, NodeId node, GroupId group, EndPoint address);

    [LoggerMessage(31, LogLevel.Warning, "Node {Node}, group {Group} could not join through {Address} and will retry: {Reason}")]
    public static partial void JoinRefused(ILogger logger, NodeId node, GroupId group, EndPoint address, string reason);

    [LoggerMessage(32, LogLevel.Information, "Node {Node}, group {Group} received a membership change from node {From}: {Change}")]
    public static partial void ChangeAsked(ILogger logger, NodeId node, GroupId group, NodeId from, string change);

    [LoggerMessage(33, LogLevel.Error, "Node {Node}, group {Group} cannot elect a leader. {Reason}")]
    public static partial void Stalled(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(34, LogLevel.Error, "Node {Node} has detected a second cluster, and the two stay separate: {Report}")]
    public static partial void ClustersMet(ILogger logger, NodeId node, string report);

    [LoggerMessage(35, LogLevel.Information, "Node {Node}, group {Group} changes the membership: {Decision}")]
    public static partial void MembershipDecided(ILogger logger, NodeId node, GroupId group, string decision);

    [LoggerMessage(141, LogLevel.Information, "Node {Node}, group {Group}: the cluster's health has changed. {Health}")]
    public static partial void HealthChanged(ILogger logger, NodeId node, GroupId group, ClusterHealth health);

    [LoggerMessage(781, LogLevel.Warning,
        "Node {Node}: the cluster has several replicas, but {Prefix}Voters is 1. It stops when its only voter fails, and a lost disk can lose "
        + "acknowledged writes. Remove that setting on every replica")]
    public static partial void OneVoterBesideLearners(ILogger logger, NodeId node, string prefix);

    [LoggerMessage(36, LogLevel.Warning, "Node {Node}, group {Group} is degraded. {Health}")]
    public static partial void Degraded(ILogger logger, NodeId node, GroupId group, ClusterHealth health);

    [LoggerMessage(37, LogLevel.Information, "Node {Node}, group {Group} is healthy again. {Health}")]
    public static partial void Healthy(ILogger logger, NodeId node, GroupId group, ClusterHealth health);

    [LoggerMessage(38, LogLevel.Warning, "Node {Node}, group {Group} stops and leaves the cluster without a quorum. These voters are "
        + "stopping or did not respond: {Members}. The cluster is unavailable until a majority of its voters run again.")]
    public static partial void StopEndsQuorum(ILogger logger, NodeId node, GroupId group, string members);

    [LoggerMessage(39, LogLevel.Information, "Node {Node}, group {Group} stays in the quorum while other replicas drain: {Members}.")]
    public static partial void StaysForOthers(ILogger logger, NodeId node, GroupId group, string members);

    [LoggerMessage(12, LogLevel.Information, "Node {Node}, group {Group}: log format {Format} is active as of entry {Index}")]
    public static partial void FormatActivated(ILogger logger, NodeId node, GroupId group, LogFormat format, LogIndex index);

    [LoggerMessage(13, LogLevel.Warning,
        "Node {Node}, group {Group}: Members lists {Unknown}, which the cluster does not have; add them with ClusterMembers.AddAsync")]
    public static partial void MembersUnknown(ILogger logger, NodeId node, GroupId group, string unknown);

    [LoggerMessage(14, LogLevel.Warning,
        "Node {Node}, group {Group} is waiting, because the group already exists without it: {Configuration}; add it with ClusterMembers.AddAsync")]
    public static partial void NotAdmitted(ILogger logger, NodeId node, GroupId group, string configuration);

    [LoggerMessage(15, LogLevel.Warning,
        "Node {Node} has an empty data directory, but a member of an existing cluster has dialed it; it waits for that cluster's leader instead of "
        + "bootstrapping a new cluster. For a new cluster, stop the old one's members, and empty the directory again")]
    public static partial void RejoinsExistingCluster(ILogger logger, NodeId node);

    [LoggerMessage(171, LogLevel.Warning, "Node {Node}, group {Group} cannot bring a member up to date. {Reason}")]
    public static partial void InitialStateNotSent(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(16, LogLevel.Information, "Node {Node}, group {Group} starts with the plan: {Plan}")]
    public static partial void StartPlanned(ILogger logger, NodeId node, GroupId group, StartPlan plan);

    [LoggerMessage(40, LogLevel.Warning, "Node {Node} found damage in its log: {File}, offset {Offset}: {What}")]
    public static partial void DamageFound(ILogger logger, NodeId node, string file, long offset, string what);

    [LoggerMessage(150, LogLevel.Warning, "The log store of the member in {Directory} threw when it was closed; nothing acknowledged is lost")]
    public static partial void LogStoreNotClosed(ILogger logger, string directory, Exception exception);

    [LoggerMessage(41, LogLevel.Warning,
        "Node {Node}, group {Group} is inactive until the other members have repaired its log; it lacks {Missing}")]
    public static partial void LogDamaged(ILogger logger, NodeId node, GroupId group, string missing);

    [LoggerMessage(42, LogLevel.Information, "Node {Node}, group {Group} has repaired its log and resumed")]
    public static partial void LogMended(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(43, LogLevel.Warning,
        "Node {Node}, group {Group} discarded its damaged log and waits to be readmitted; it lacked {Missing}. Copies: {Copies}")]
    public static partial void LogGivenUp(ILogger logger, NodeId node, GroupId group, string missing, string copies);

    [LoggerMessage(180, LogLevel.Warning, "Node {Node}, group {Group} must be rebuilt. {Reason}")]
    public static partial void DataMissing(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(181, LogLevel.Information, "Node {Node}, group {Group} gave up its incomplete log and state, and waits to be readmitted")]
    public static partial void FormerWitnessSetAside(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(185, LogLevel.Information, "Node {Node}, group {Group} is a witness, and erased any data that it had received")]
    public static partial void WitnessErased(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(186, LogLevel.Warning, "Node {Node}, group {Group} is a witness, but could not erase its data, and will try again: {Reason}")]
    public static partial void WitnessErasureFailed(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(44, LogLevel.Warning,
        "Node {Node} could not read its log and set it aside under names that end with .damaged; it waits to be readmitted: {Reason}")]
    public static partial void LogSetAside(ILogger logger, NodeId node, string reason);

    [LoggerMessage(45, LogLevel.Error, "Node {Node} has no disk space for its log, and rejects writes until space is available: {Reason}")]
    public static partial void DiskFull(ILogger logger, NodeId node, string reason);

    [LoggerMessage(46, LogLevel.Information, "Node {Node} has disk space for its log again")]
    public static partial void DiskHasRoom(ILogger logger, NodeId node);

    [LoggerMessage(47, LogLevel.Error, "A checkpoint ran out of disk space and will be retried: {Reason}")]
    public static partial void CheckpointPutOff(ILogger logger, string reason);

    [LoggerMessage(48, LogLevel.Warning,
        "Node {Node}, group {Group} could not open the files of its state machine and set them aside under names that end with .damaged; "
        + "it will rebuild its state: {Reason}")]
    public static partial void StateSetAside(ILogger logger, NodeId node, GroupId group, string reason);

    [LoggerMessage(49, LogLevel.Warning,
        "Node {Node} is low on disk space; the store accepts only requests that free space, such as deletions and compaction: {Reason}")]
    public static partial void RoomShort(ILogger logger, NodeId node, string reason);

    [LoggerMessage(54, LogLevel.Information, "Node {Node} has enough disk space again")]
    public static partial void RoomEnough(ILogger logger, NodeId node);

    [LoggerMessage(50, LogLevel.Error,
        "Node {Node}, group {Group}: its state differs from the majority's as of entry {Position}, in the slice that begins {Slice}; it rejects "
        + "requests until it is rebuilt from another member's")]
    public static partial void StateDiverged(ILogger logger, NodeId node, GroupId group, LogPosition position, string slice);

    [LoggerMessage(51, LogLevel.Information, "Node {Node}, group {Group} was rebuilt from another member's state up to entry {Position}")]
    public static partial void StateRebuilt(ILogger logger, NodeId node, GroupId group, LogPosition position);

    [LoggerMessage(52, LogLevel.Error,
        "Node {Node}, group {Group}: the members' states differ as of entry {Position} and no majority agrees, so nothing is rebuilt: {Held}")]
    public static partial void StateDisputed(ILogger logger, NodeId node, GroupId group, LogPosition position, string held);

    [LoggerMessage(53, LogLevel.Error, "Node {Node}, group {Group} cannot read its state as of entry {Position}: {Damage}")]
    public static partial void StateDamaged(ILogger logger, NodeId node, GroupId group, LogPosition position, string damage);

    [LoggerMessage(55, LogLevel.Warning,
        "Node {Node} has a slow disk: a flush of its log took {Milliseconds} ms, and writes wait that long. Move the log to a faster disk")]
    public static partial void SlowFlush(ILogger logger, NodeId node, long milliseconds);

    [LoggerMessage(56, LogLevel.Warning,
        "Node {Node}, group {Group} gives up leadership: its disk has completed no write for an election timeout, and a quorum has faster disks")]
    public static partial void DiskStuck(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(58, LogLevel.Warning,
        "Node {Node}, group {Group} gives up leadership: its links hold up the commits, and a quorum has faster links. Check this node's network")]
    public static partial void LinksSlow(ILogger logger, NodeId node, GroupId group);

    [LoggerMessage(57, LogLevel.Error, "Node {Node}, group {Group} has found damage in its state: {Damage}. {Consequence}")]
    public static partial void DamageReported(ILogger logger, NodeId node, GroupId group, string damage, string consequence);

    [LoggerMessage(169, LogLevel.Warning, "Node {Node} cannot free {Bytes} bytes of its log, because the old entries of group {Groups} cannot be "
        + "copied: {Reason}. Start the group and let it write a checkpoint, or call ForgetGroupAsync if it is no longer needed")]
    public static partial void LogRetained(ILogger logger, NodeId node, long bytes, string groups, string reason);

    [LoggerMessage(28, LogLevel.Warning, "Node {Node} does not authenticate members, so any client that reaches it can act as one: {Reason}")]
    public static partial void OpenToAnybody(ILogger logger, NodeId node, string reason);

    [LoggerMessage(20, LogLevel.Information, "Node {Node} sends to member {Peer} at {Address}")]
    public static partial void PeerConnected(ILogger logger, NodeId node, NodeId peer, string address);

    [LoggerMessage(143, LogLevel.Information, "Node {Node} cannot send to member {Peer} at {Address}: {Reason}")]
    public static partial void PeerDisconnected(ILogger logger, NodeId node, NodeId peer, string address, string reason);

    [LoggerMessage(21, LogLevel.Warning, "Node {Node} cannot send to member {Peer} at {Address}: {Reason}")]
    public static partial void PeerLost(ILogger logger, NodeId node, NodeId peer, string address, string reason);

    [LoggerMessage(22, LogLevel.Information, "Node {Node} accepted a connection from member {Peer} at {Remote}")]
    public static partial void PeerAccepted(ILogger logger, NodeId node, NodeId peer, string remote);

    [LoggerMessage(144, LogLevel.Information, "Node {Node} closed the connection from {Remote}: {Reason}")]
    public static partial void ConnectionEnded(ILogger logger, NodeId node, string remote, string reason);

    [LoggerMessage(23, LogLevel.Warning, "Node {Node} closed the connection from {Remote}: {Reason}")]
    public static partial void ConnectionRefused(ILogger logger, NodeId node, string remote, string reason);

    [LoggerMessage(26, LogLevel.Error, "Node {Node}: {Conflict}")]
    public static partial void SameNodeId(ILogger logger, NodeId node, string conflict);

    [LoggerMessage(132, LogLevel.Error, "Node {Node}: {Conflict}")]
    public static partial void Conflict(ILogger logger, NodeId node, string conflict);

    [LoggerMessage(27, LogLevel.Warning, "Node {Node} suppressed {Count} more messages within {Seconds} s: {Line}")]
    public static partial void ConnectionRepeated(ILogger logger, NodeId node, string line, int count, int seconds);

    [LoggerMessage(145, LogLevel.Information, "Node {Node} suppressed {Count} more messages within {Seconds} s: {Line}")]
    public static partial void InformationRepeated(ILogger logger, NodeId node, string line, int count, int seconds);

    [LoggerMessage(24, LogLevel.Warning, "Node {Node} could not accept a connection: {Reason}")]
    public static partial void AcceptFailed(ILogger logger, NodeId node, string reason);

    [LoggerMessage(25, LogLevel.Warning, "The previous certificates stay in use: {Reason}")]
    public static partial void CertificatesKept(ILogger logger, string reason);

    [LoggerMessage(253, LogLevel.Information, "Reloaded the certificate {File} and the trusted authorities: {Summary}")]
    public static partial void CertificatesReloaded(ILogger logger, string file, string summary);
}
