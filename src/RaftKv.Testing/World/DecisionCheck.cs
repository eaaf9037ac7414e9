using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Testing.World;

/// <summary>
/// No automatic change lowers the number of failures that the cluster bears, or the voters below those wanted. Judged by the answers that the
/// leader's core has had, not by what the policy made of them.
/// </summary>
internal static class DecisionCheck
{
    // The election timeout of simulated members.
    private const int AnswerTicks = 10;

    /// <summary>Looks at a decision that has just been appended to a committed configuration.</summary>
    public static void Require(SimulatedCluster cluster, RaftCore leader, string decision)
    {
        RaftStatus status = leader.Status;
        (Configuration before, Configuration after) = (leader.ConfigurationAt(status.Commit), status.Configuration);
        if (after.Voters.Length < Math.Min(before.Voters.Length, cluster.Options.Voters))
            throw new SimulationException($"Leader {status.Self} goes from {before} to {after}, with too few voters: {decision}");
        if (Borne(after) < Borne(before))
            throw new SimulationException($"Leader {status.Self} goes from {before} to {after}, which tolerates fewer failures: {decision}");

        int Borne(Configuration members) => members.Voters.ToArray().Count(Counts) - (members.Voters.Length / 2 + 1);

        // One that loses its vote because it stops has failed already. One that gets a vote must hold the log.
        bool Counts(NodeId voter)
        {
            if (!after.Voters.Contains(voter) && cluster.Node(voter).WasAskedToStop)
                return false;
            return voter == status.Self || status.Peers.Any(peer => peer.Peer == voter && peer is { HasAnswered: true, SilentTicks: < AnswerTicks }
                && (before.IsVoter(voter) || (peer.State != PeerState.Snapshot && peer.Match > LogIndex.Zero)));
        }
    }
}
