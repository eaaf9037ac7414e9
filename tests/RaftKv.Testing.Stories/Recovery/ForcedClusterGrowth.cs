using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>Ends a recovery as an operator does: grows a forced cluster to three voters, which must then survive the loss of the first.</summary>
/// <param name="cluster">The forced cluster. A node that is down but not retired is empty, and may join under its former ID.</param>
/// <param name="survivor">Its only member, running.</param>
/// <param name="random">Decides the IDs of the new members, and when they restart.</param>
internal sealed class ForcedClusterGrowth(SimulatedCluster cluster, SimulatedNode survivor, SplittableRandom random)
{
    public const int Voters = 3;

    /// <summary>Returns the new members, once one of them leads and both have applied its log.</summary>
    public SimulatedNode[] GrowAndLoseSurvivor()
    {
        SimulatedNode[] joiners = [Join(), Join()];
        RunUntil(
            () => joiners.All(static node => node.Driver!.Status is { Configuration: { Voters.Length: Voters, IsJoint: false } } status
                && status.Commit >= status.ConfigurationIndex && status.Configuration.IncarnationOf(node.Id) == node.DiskIncarnation),
            "the new members become voters");
        survivor.Retire();
        RunUntil(
            () => cluster.Leader is { } leader && joiners.All(node => node.Driver!.Applied == leader.Driver!.Status.Last.Index),
            "the new members continue without the survivor");
        return joiners;
    }

    private SimulatedNode Join()
    {
        SimulatedNode? formerMember = cluster.Nodes.FirstOrDefault(static node => node is { IsUp: false, IsRetired: false });
        SimulatedNode joiner = formerMember is not null && random.Chance(0.6) ? formerMember : cluster.AddNode();
        joiner.Start();
        if (cluster.Options.Peers is null)
            Add(joiner);
        for (int restartsLeft = random.Next(3); restartsLeft > 0; restartsLeft--)
            RestartMidway(joiner);
        return joiner;
    }

    private void Add(SimulatedNode joiner)
    {
        SimulatedMembership? request = null;
        RunUntil(
            () =>
            {
                if (request is null or { Failure: not null })
                    request = cluster.Leader?.Change(MembershipChange.Add(joiner.Id, SimulatedCluster.AddressOf(joiner.Id)));
                return cluster.Leader?.Driver!.Status.Configuration.IsMember(joiner.Id) == true;
            },
            $"member {joiner.Id} is added");
    }

    // With Peers, a long outage makes the leader remove the member, which must then ask to join again.
    private void RestartMidway(SimulatedNode joiner)
    {
        LogIndex index = new(1 + random.Next(survivor.Driver!.Status.Last.Index.Value));
        RunUntil(() => joiner.Driver!.Status.Durable >= index, $"member {joiner.Id} receives entry {index}");
        joiner.Crash();
        bool isLongOutage = cluster.Options.Peers is not null && random.Chance(0.3);
        cluster.Run(cluster.Options.TickMicros * (isLongOutage ? 2 * PeersSettings.RemoveTicks : 1));
        joiner.Start();
    }

    private void RunUntil(Func<bool> condition, string goal)
    {
        try
        {
            cluster.RunUntil(condition);
        }
        catch (SimulationException failure)
        {
            IEnumerable<string> states = cluster.Nodes.Where(static node => node.IsUp)
                .Select(static node => $"Member {node.Id}: {node.Driver!.StopReason?.Message ?? node.Driver.Status.Configuration.ToString()}");
            throw new SimulationException($"Forced cluster, waiting until {goal}: {failure.Message} {string.Join("; ", states)}", failure);
        }
    }
}
