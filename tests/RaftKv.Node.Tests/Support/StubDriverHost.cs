using RaftKv.Node.Driver;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage;

namespace RaftKv.Node.Tests.Support;

/// <summary>The host of a driver that a test runs by hand. Nothing is wrong with it, unless the test says so.</summary>
internal sealed class StubDriverHost : IDriverHost
{
    public StorageCorruptException? StateDamage => null;

    public bool IsApplyHalted => false;

    public string? PartialRestoreReason => null;

    public bool IsLogOrStateOutOfRoom { get; set; }

    public bool ShouldKeepLessLog { get; set; }

    public string? LogFullReason => null;

    public bool IsWaitingForSnapshotSpace => false;

    public LogIndex ErasureReleaseIndex { get; set; }

    public bool IsReleaseRequested { get; set; }

    /// <summary>The list that the driver has last reported.</summary>
    public Configuration? Members { get; private set; }

    public bool TakeReleaseRequest()
    {
        bool wasRequested = IsReleaseRequested;
        IsReleaseRequested = false;
        return wasRequested;
    }

    public void OnMembersChanged(Configuration list) => Members = list;

    public void OnMembersCommitted(Configuration list)
    {
    }

    public void BeforeStoringConfiguration(NodeId sender, Configuration list)
    {
    }

    public void OnElectedFirst()
    {
    }

    public bool IsInherited(Configuration list) => false;

    public string DescribeOutages() => "";

    public string? FindBootstrapObjection() => null;

    public string? RefuseEmptyMember() => null;

    public IReadOnlyCollection<NodeId> TakeMembersWithData() => [];

    public bool IsAwaitingHasDataReport(NodeId member) => false;

    public bool MayLackLeaseReads(NodeId node) => false;

    public byte[]? CreateMemberRemovalCommand(NodeId member, string? address, int machineFormat) => null;
}
