using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Support;

/// <summary>Simulated clusters of list state machines, with the current build's formats.</summary>
internal static class SimulatedList
{
    public static readonly LogFormatRange Today = new(LogFormat.First, new LogFormat(4, 1));

    /// <summary>Returns a cluster whose members are all ready and recorded, and have applied some commands.</summary>
    public static SimulatedCluster Settled(ulong seed, int members = 3, int commands = 5)
    {
        SimulatedCluster cluster = new(
            new SimulatedClusterOptions { Seed = seed, Members = members, Formats = Today, OpenMachine = (_, _) => new ListMachine() });
        cluster.RunUntil(
            () => cluster.Nodes.All(node => IsReady(node) && Members(node).Identity != 0 && Members(node).Incarnations.Length == members));
        Write(cluster, commands);
        cluster.Run(500_000);
        return cluster;
    }

    /// <summary>Commits commands through the current leader.</summary>
    public static void Write(SimulatedCluster cluster, int commands = 1, int bytes = 1)
    {
        for (int i = 0; i < commands; i++)
        {
            SimulatedProposal? proposal = null;
            cluster.RunUntil(() =>
            {
                if (proposal is null or { Failure: not null } && cluster.Leader is { IsWorking: true } leader)
                    proposal = leader.Propose(new byte[bytes]);
                return proposal?.Result is not null;
            });
        }
    }

    /// <summary>Asks the leader for a change; returns why it failed, or null.</summary>
    public static RaftKvException? Change(SimulatedCluster cluster, MembershipChange change)
    {
        SimulatedMembership wish = cluster.Leader!.Change(change);
        cluster.RunUntil(() => wish.IsOver);
        return wish.Failure;
    }

    public static bool IsReady(SimulatedNode node) => node.Driver is { NotReadyReason: null };

    public static Configuration Members(SimulatedNode node) => node.Driver!.Status.Configuration;

    public static SimulatedNode[] Followers(SimulatedCluster cluster) => [.. cluster.Nodes.Where(node => node != cluster.Leader)];
}
