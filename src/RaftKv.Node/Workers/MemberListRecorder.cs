using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Passes one driver's lists of members to the host and the data directory, as <see cref="MemberListRules"/> decides.</summary>
internal sealed class MemberListRecorder(GroupId group, HostRuntime host, MemberIncarnation self, RaftRestore restored, MarkerFacts markers)
{
    private readonly Configuration? _ownFirstList = MemberListRules.FindOwnFirstList(self.Node, restored, markers.HasReceivedFirstList);
    private Configuration _lastStoredList = restored.ConfigurationAt(restored.Last);

    /// <inheritdoc cref="Discovery.IPeerFinderHost.FindIdentityOverride"/>
    public long? FindIdentityOverride(Configuration list) => host.JoinedClusters.FindOverride(group, list, self);

    /// <inheritdoc cref="Driver.IDriverHost.IsInherited"/>
    public bool IsInherited(Configuration list) => FindIdentityOverride(list) is not null;

    /// <inheritdoc cref="MemberListRules.MayCampaignUnrecorded"/>
    public bool MayCampaignUnrecorded(Configuration list) => MemberListRules.MayCampaignUnrecorded(_ownFirstList, list);

    public void OnChanged(Configuration list, NodeId leader, bool startedAsJoiner)
    {
        if (!MemberListRules.MayDial(leader, startedAsJoiner, IsInherited(list)))
            list = Configuration.Empty;
        host.OnConfigurationChanged(group, list, memberAtKnownAddress: MemberListRules.KeepsLeaderAddress(self, list, leader) ? leader : NodeId.None);
    }

    public void OnCommitted(Configuration list)
    {
        long identity = FindIdentityOverride(list) ?? list.Identity;
        if (MemberListRules.MayState(self, host.Incarnation, list, identity))
            host.IdentityTracker.OnConfigurationCommitted(group, list, self.Incarnation, identity);
    }

    /// <inheritdoc cref="Driver.IDriverHost.BeforeStoringConfiguration"/>
    public void BeforeStoring(NodeId sender, Configuration list, bool isLogEmpty)
    {
        long clusterIdentity = host.IdentityTracker.IdentityAccordingTo(sender, group);
        foreach (Configuration compared in MemberListRules.FindListsToCompare(self.Node, _lastStoredList, list, host.Options.UsesDiscovery))
        {
            if (host.JoinedClusters.RecordIfDifferent(group, compared, self, clusterIdentity) is { } writeMarker)
                host.LogWriteWorker.EnqueueMarker(writeMarker);
        }
        _lastStoredList = list;
        if (MemberListRules.NeedsReceiptMarker(self.Node, _ownFirstList, list, isLogEmpty))
            host.LogWriteWorker.EnqueueMarker(() => host.JoinedClusters.RecordReceivedFirstList(group));
    }
}
