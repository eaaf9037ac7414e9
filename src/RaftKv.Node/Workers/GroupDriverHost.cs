using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>Connects one driver of a group to the host, and to the parts of the group that outlast the driver.</summary>
internal sealed class GroupDriverHost(GroupParts group, RaftCore core, MemberListRecorder memberLists, InitialStateGuard? initialStateGuard)
    : IDriverHost
{
    private readonly HostRuntime _host = group.Host;
    private readonly IStoreStateMachine? _store = group.Store;

    /// <summary>Whether the driver began with an intact log in which the member has not been admitted.</summary>
    public required bool StartedAsJoiner { get; init; }

    /// <summary>The marker that records a first leader, or null if this driver writes none.</summary>
    public required Start.FirstLeaderMarker? FirstLeaderMarker { get; init; }

    /// <summary>Null if the member has passed that check before it was opened, or passes it during discovery.</summary>
    public required BootstrapObjectionMonitor? BootstrapObjections { get; init; }

    public StorageCorruptException? StateDamage => _store is null ? null : group.MachineRunner.StateCorruptionError;

    public bool IsApplyHalted => group.MachineRunner.IsHaltedForRepair;

    public string? PartialRestoreReason => _store?.RestoreGate.PartialRestoreReason;

    public bool IsLogOrStateOutOfRoom => group.DiskSpace.IsLogOrStateOutOfRoom;

    public bool ShouldKeepLessLog => group.DiskSpace.ShouldKeepLessLog;

    public string? LogFullReason => _host.LogWriteWorker.DiskFullReason;

    public bool IsWaitingForSnapshotSpace => _store is { Snapshots.IsWaitingForSnapshotSpace: true };

    public LogIndex ErasureReleaseIndex => group.LogEraser.ReleaseThroughIndex;

    public bool TakeReleaseRequest() => group.LogShare.TakeReleaseRequest();

    public void OnMembersChanged(Configuration list)
    {
        initialStateGuard?.OnConfigurationChanged(list);
        memberLists.OnChanged(list, core.Leader, StartedAsJoiner);
    }

    public void OnMembersCommitted(Configuration list) => memberLists.OnCommitted(list);

    public void BeforeStoringConfiguration(NodeId sender, Configuration list) =>
        memberLists.BeforeStoring(sender, list, isLogEmpty: core.Status.Last.Index == LogIndex.Zero);

    public void OnElectedFirst() => FirstLeaderMarker?.Set(_host.RootDirectory);

    public bool IsInherited(Configuration list) => memberLists.IsInherited(list);

    public string DescribeOutages() => group.Publisher.ExplainNoLeader(_host.DescribeUnreachablePeers());

    public string? FindBootstrapObjection() => BootstrapObjections?.GetObjection();

    public string? RefuseEmptyMember() => initialStateGuard?.RefuseEmptyMember();

    public IReadOnlyCollection<NodeId> TakeMembersWithData() => _host.IdentityTracker.TakeMembersWithData(group.Id);

    public bool IsAwaitingHasDataReport(NodeId member) => _host.IdentityTracker.IsAwaitingHasDataReport(member, group.Id);

    public bool MayLackLeaseReads(NodeId node) => group.Options.LeaseReads && _host.Transport.MayLackLeaseReads(node);

    public byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int machineFormat) =>
        _store?.Erasure.CreateMemberRemovalCommand(member, address, machineFormat);
}
