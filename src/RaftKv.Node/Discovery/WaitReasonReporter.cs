using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Describes what a node is waiting for. The text is available immediately, and is logged if the wait persists.</summary>
internal sealed class WaitReasonReporter(IPeerFinderHost host)
{
    // A normal bootstrap, join or election has finished within this many ticks.
    private const int LogDelayTicks = 30;

    // Ticks before the same message is logged again.
    private const int LogRepeatTicks = 600;

    // Ticks after which a loss counts as lasting. A restarted process, a rescheduled pod or a rebooted machine returns sooner.
    private const int RecoveryAdviceDelayTicks = 600;

    private long? _quorumLostAt;
    private string _loggedReason = "";
    private long _loggedAt;

    /// <summary>What the node is waiting for, or empty if it is not waiting.</summary>
    public string CurrentReason { get; private set; } = "";

    /// <summary>The message for a node that objects to any bootstrap.</summary>
    public static string DescribeObjection(PeerReport self) => $"It cannot bootstrap a cluster: {self.BootstrapObjection}.";

    /// <summary>The message for a replica that responds, but not at the address that it advertises.</summary>
    public static string DescribeUnreachable(PeerReport other) => $"Member {other.Node} advertises {other.Address} but is unreachable there. If this "
        + "persists, set Address on that replica to an address that the other replicas can reach.";

    /// <summary>The message for recorded addresses that are not used.</summary>
    public static string DescribeSkippedPeers(IReadOnlyCollection<KeyValuePair<NodeId, string>> peers) =>
        $"It does not contact {PeerFormatter.FormatList(peers, static peer => PeerFormatter.FormatMember(peer.Key, peer.Value))}, because its own "
        + "discovery (Peers) does not lead there. Either they are down or have moved, or this data directory is a copy from another deployment, "
        + "which stays separate.";

    /// <summary>Describes what a member without a leader is waiting for.</summary>
    /// <param name="members">The member's configuration.</param>
    /// <param name="nodes">The responding nodes of its cluster, starting with the member itself.</param>
    /// <param name="now">The current tick.</param>
    public string DescribeNoLeader(Configuration members, IReadOnlyList<PeerReport> nodes, long now)
    {
        PeerReport? leader = nodes.FirstOrDefault(static node => node.Leader == node.Node);
        NodeId[] missing = [.. members.Members().Where(member => members.IsVoter(member) && nodes.All(node => node.Node != member))];
        if (leader is not null || (HasQuorumWithout(members.Voters, missing) && HasQuorumWithout(members.VotersOutgoing, missing)))
        {
            _quorumLostAt = null;
            return leader is null
                ? "It waits for a leader to be elected."
                : $"It waits to be reached by the leader, {PeerFormatter.FormatMember(leader.Node, leader.Address)}. {AddressAdvice(nodes[0])}";
        }

        string message = "There is no quorum. It waits for "
            + $"{PeerFormatter.FormatList(missing, member => PeerFormatter.FormatMember(member, members.AddressOf(member)))}. "
            + $"{QuorumLossDiagnosis.StartMissingReplicasAdvice}";
        if (now - (_quorumLostAt ??= now) < RecoveryAdviceDelayTicks)
            return message;
        PeerReport newest = nodes.OrderByDescending(static node => node.LastLogPosition)
            .ThenByDescending(node => members.IsVoter(node.Node)).ThenBy(static node => node.Node).First();
        return $"{message} Only if their data is lost permanently: {PeerFormatter.FormatMember(newest.Node, newest.Address)} has the newest log "
            + $"({newest.LastLogPosition}), so {QuorumLossDiagnosis.RecoveryAdvice("that member")} All replicas then need the new ClusterId.";
    }

    /// <summary>The advice for a node that the leader has not reached yet.</summary>
    public static string AddressAdvice(PeerReport self) => $"If the leader cannot reach this replica at {self.Address}, set Address.";

    /// <param name="reason">What the node is waiting for, or empty.</param>
    /// <param name="now">The current tick.</param>
    public void Update(string reason, long now)
    {
        if (reason.Length == 0)
            _quorumLostAt = null;
        if (CurrentReason.Length == 0)
            (_loggedReason, _loggedAt) = ("", now);
        CurrentReason = reason;
        if (reason.Length == 0 || now - _loggedAt < (reason == _loggedReason ? LogRepeatTicks : LogDelayTicks))
            return;
        (_loggedReason, _loggedAt) = (reason, now);
        host.Log(DiscoveryLogKind.Waits, reason);
    }

    private static bool HasQuorumWithout(ReadOnlySpan<NodeId> voters, NodeId[] missing) =>
        voters.IsEmpty || !QuorumLossDiagnosis.IsLost(voters.Length, voters.ToArray().Count(voter => !missing.Contains(voter)));
}
