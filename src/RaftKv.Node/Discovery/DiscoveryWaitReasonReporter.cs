using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Describes what a node is waiting for. The text is available immediately, and is logged if the wait persists.</summary>
internal sealed class DiscoveryWaitReasonReporter(IPeerFinderHost host)
{
    // A normal bootstrap, join or election has finished within this many ticks.
    private const int LogDelayTicks = 30;

    // Ticks before the same message is logged again.
    private const int LogRepeatTicks = 600;

    // Ticks after which a loss counts as lasting. A restarted process, a rescheduled pod or a rebooted machine returns sooner.
    private const int RecoveryAdviceDelayTicks = 600;

    private long? _quorumLostAtTick;
    private string _loggedReason = "";
    private long _loggedAtTick;
    private long _waitingSinceTick;

    /// <summary>What the node is waiting for, or empty if it is not waiting.</summary>
    public string CurrentReason { get; private set; } = "";

    /// <summary>The message for a node that objects to any bootstrap.</summary>
    public static string DescribeBootstrapVeto(PeerDiscoveryReport localReport) =>
        $"It cannot bootstrap a cluster: {localReport.BootstrapVetoReason}.";

    /// <summary>The message for a replica that responds, but not at the address that it advertises.</summary>
    public static string DescribeUnreachable(PeerDiscoveryReport peerReport) =>
        $"Member {peerReport.Node} advertises {peerReport.AdvertisedAddress} but is unreachable there. If this "
        + "persists, set Address on that replica to an address that the other replicas can reach.";

    /// <summary>The message for recorded addresses that are not used.</summary>
    public static string DescribeSkippedPeers(IReadOnlyCollection<KeyValuePair<NodeId, string>> peers) =>
        $"It does not contact {DiscoveryLogFormatter.FormatList(peers, static peer => DiscoveryLogFormatter.FormatMember(peer.Key, peer.Value))}, "
        + $"because its own discovery (Peers) does not lead there. Either they are down or have moved, "
        + "or this data directory is a copy from another deployment, which stays separate.";

    /// <summary>Describes what a member without a leader is waiting for.</summary>
    /// <param name="configuration">The member's configuration.</param>
    /// <param name="reports">The responding nodes of its cluster, starting with the member itself.</param>
    /// <param name="nowTick">The current tick.</param>
    public string DescribeNoLeader(Configuration configuration, IReadOnlyList<PeerDiscoveryReport> reports, long nowTick)
    {
        PeerDiscoveryReport? leader = reports.FirstOrDefault(static node => node.Leader == node.Node);
        NodeId[] missingVoters =
            [.. configuration.Members().Where(member => configuration.IsVoter(member) && reports.All(node => node.Node != member))];
        if (leader is not null
            || (HasQuorumWithout(configuration.Voters, missingVoters) && HasQuorumWithout(configuration.VotersOutgoing, missingVoters)))
        {
            _quorumLostAtTick = null;
            return leader is null
                ? "It waits for a leader to be elected."
                : $"It waits to be reached by the leader, {DiscoveryLogFormatter.FormatMember(leader.Node, leader.AdvertisedAddress)}. "
                    + $"{UnreachableAddressAdvice(reports[0])}";
        }

        string message = "There is no quorum. It waits for "
            + DiscoveryLogFormatter.FormatList(missingVoters, member => DiscoveryLogFormatter.FormatMember(member, configuration.AddressOf(member)))
            + $". {QuorumLossDiagnosis.StartMissingReplicasAdvice}";
        if (nowTick - (_quorumLostAtTick ??= nowTick) < RecoveryAdviceDelayTicks)
            return message;
        PeerDiscoveryReport mostUpToDateNode = reports.OrderByDescending(static node => node.LastLogPosition)
            .ThenByDescending(node => configuration.IsVoter(node.Node)).ThenBy(static node => node.Node).First();
        return $"{message} Only if their data is lost permanently: "
            + $"{DiscoveryLogFormatter.FormatMember(mostUpToDateNode.Node, mostUpToDateNode.AdvertisedAddress)} has the newest log "
            + $"({mostUpToDateNode.LastLogPosition}), so {QuorumLossDiagnosis.RecoveryAdvice("that member")} All replicas then need "
            + "the new ClusterId.";
    }

    /// <summary>The advice for a node that the leader has not reached yet.</summary>
    public static string UnreachableAddressAdvice(PeerDiscoveryReport localReport) =>
        $"If the leader cannot reach this replica at {localReport.AdvertisedAddress}, set Address.";

    /// <param name="reason">What the node is waiting for, or empty.</param>
    /// <param name="nowTick">The current tick.</param>
    public void Update(string reason, long nowTick)
    {
        if (reason.Length == 0)
            _quorumLostAtTick = null;
        if (CurrentReason.Length == 0)
            (_loggedReason, _loggedAtTick, _waitingSinceTick) = ("", nowTick, nowTick);
        CurrentReason = reason;
        if (reason.Length == 0 || nowTick - _loggedAtTick < (reason == _loggedReason ? LogRepeatTicks : LogDelayTicks))
            return;
        (_loggedReason, _loggedAtTick) = (reason, nowTick);
        host.Log(nowTick - _waitingSinceTick < RecoveryAdviceDelayTicks ? DiscoveryLogKind.WaitReason : DiscoveryLogKind.LastingWaitReason, reason);
    }

    private static bool HasQuorumWithout(ReadOnlySpan<NodeId> voters, NodeId[] missingVoters) =>
        voters.IsEmpty || !QuorumLossDiagnosis.IsQuorumLost(voters.Length, voters.ToArray().Count(voter => !missingVoters.Contains(voter)));
}
