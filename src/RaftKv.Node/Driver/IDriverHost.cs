using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Driver;

/// <summary>What a driver asks of its process, and tells it. It is called on the loop, and must not call back into the driver.</summary>
internal interface IDriverHost
{
    /// <inheritdoc cref="IStoreIntegrity.DetectedCorruption"/>
    StorageCorruptException? StateDamage { get; }

    /// <summary>Whether <see cref="StateDamage"/> has failed a batch, so that nothing is applied until the state is replaced.</summary>
    bool IsApplyHalted { get; }

    /// <inheritdoc cref="IStoreRestoreGate.PartialRestoreReason"/>
    string? PartialRestoreReason { get; }

    /// <summary>Whether the log or the state cannot grow. The log is then released as soon as that is safe.</summary>
    bool IsLogOrStateOutOfRoom { get; }

    /// <summary>
    /// Whether the log will soon be out of room, or this group blocks the compaction of a shared log. Only
    /// <see cref="NodeDriverOptions.ReducedLogBytesKeptMax"/> are then kept for other members.
    /// </summary>
    bool ShouldKeepLessLog { get; }

    /// <summary>The error of a log write that is waiting for disk space, or null if none is.</summary>
    string? LogFullReason { get; }

    /// <inheritdoc cref="IStoreSnapshots.IsWaitingForSnapshotSpace"/>
    bool IsWaitingForSnapshotSpace { get; }

    /// <summary>The last entry that an erasure needs released. Entries up to it are not kept for lagging members.</summary>
    LogIndex ErasureReleaseIndex { get; }

    /// <summary>Returns true, once for each request, if the group's entries keep a file of a shared log from being freed.</summary>
    bool TakeReleaseRequest();

    /// <summary>Called for every configuration that takes effect, including the first, so that the host updates the peers.</summary>
    void OnMembersChanged(Configuration list);

    /// <summary>Called for every configuration once it is known to be committed, including the last one found at startup.</summary>
    void OnMembersCommitted(Configuration list);

    /// <summary>Called with the sender and the configuration of a received entry or snapshot, before that is written.</summary>
    void BeforeStoringConfiguration(NodeId sender, Configuration list);

    /// <summary>Called if the first leader that this driver learns of is this member.</summary>
    void OnElectedFirst();

    /// <summary>Whether a configuration dates from before the cluster was forced. A member with this ID in it is not this member.</summary>
    bool IsInherited(Configuration list);

    /// <summary>Describes which members are unreachable and why. Empty if all are reachable.</summary>
    string DescribeOutages();

    /// <summary>Returns why this member must not help to elect a member with an empty log, or null.</summary>
    string? FindBootstrapObjection();

    /// <summary>Returns why a member with an empty directory could not get the whole state now, or null if it could.</summary>
    string? RefuseEmptyMember();

    /// <summary>Returns the members that have reported in a handshake, since the last call, that they have the group's data.</summary>
    IReadOnlyCollection<NodeId> TakeMembersWithData();

    /// <summary>Whether a member's report on the group's data deserves a long wait: its handshake is pending, or has named the group.</summary>
    bool IsAwaitingHasDataReport(NodeId member);

    /// <summary>Whether a node's messages may come from a process without <c>LeaseReads</c>. They must then not renew the leader's lease.</summary>
    bool MayLackLeaseReads(NodeId node);

    /// <inheritdoc cref="IStoreErasure.CreateMemberRemovalCommand"/>
    byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int machineFormat);
}
