using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that no automatic membership change lowers the fault tolerance, or reduces the voters below the target. It uses the responses that the
/// leader's core has received, not the policy's own conclusions.
/// </summary>
internal static class AutomaticMembershipChecker
{
    // The election timeout of simulated members.
    private const int ElectionTicks = 10;

    /// <summary>Checks a decision that has just been appended on top of a committed configuration.</summary>
    public static void Verify(SimulatedCluster cluster, RaftCore leader, string decision)
    {
        cluster.ActiveCheckers.Add(typeof(AutomaticMembershipChecker));
        RaftStatus status = leader.Status;
        (Configuration committedConfig, Configuration newConfig) = (leader.ConfigurationAt(status.Commit), status.Configuration);
        foreach (NodeId removedMember in committedConfig.Members().Except(newConfig.Members()))
            cluster.Node(removedMember).AutomaticRemovalCount++;
        if (newConfig.Voters.Length < Math.Min(committedConfig.Voters.Length, cluster.Options.Voters))
        {
            throw new SimulationException(
                $"Leader {status.Self} changed the configuration from {committedConfig} to {newConfig}, with too few voters: {decision}");
        }
        if (FaultTolerance(newConfig) < FaultTolerance(committedConfig))
        {
            throw new SimulationException(
                $"Leader {status.Self} changed the configuration from {committedConfig} to {newConfig}, which tolerates fewer failures: {decision}");
        }

        int FaultTolerance(Configuration configuration) => configuration.Voters.ToArray().Count(IsHealthy) - (configuration.Voters.Length / 2 + 1);

        // Whether a voter is healthy. A voter that is being demoted because it is stopping counts as failed. A new voter must have caught up with the
        // log.
        bool IsHealthy(NodeId voter)
        {
            if (!newConfig.Voters.Contains(voter) && cluster.Node(voter).WasStopRequested)
                return false;
            return voter == status.Self || status.Peers.Any(peer => peer.Peer == voter && peer is { HasAnswered: true, SilentTicks: < ElectionTicks }
                && (committedConfig.IsVoter(voter) || (peer.State != PeerState.Snapshot && peer.Match > LogIndex.Zero)));
        }
    }
}
