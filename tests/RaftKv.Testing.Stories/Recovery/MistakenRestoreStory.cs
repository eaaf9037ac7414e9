using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Restores only some of three initial members, or restores them from different backups, and starts the third late. Each member must either end
/// with its leader's state, or stop and keep its own.
/// </summary>
internal static class MistakenRestoreStory
{
    private const int WritesMax = 30;

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            Run(new SplittableRandom(seed).Fork("mistaken restore"));
            return null;
        }
        catch (SimulationException failure)
        {
            return $"Mistaken restore, seed {seed}: {failure.Message}";
        }
    }

    private static void Run(SplittableRandom random)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }) { CheckpointBytes = 1 },
            ReleaseEntriesMin = 1,
            LogBytesKeptMax = random.Chance(0.5) ? 0 : 1 << 20,
        });
        SimulatedNode?[] backups = [null, GrowingCluster.RunFormerCluster(random, 1, 3), GrowingCluster.RunFormerCluster(random, 1, WritesMax / 2)];
        (SimulatedNode? earlyBackup, SimulatedNode? lateBackup) = (backups[random.Next(3)], backups[random.Next(3)]);
        SimulatedNode late = cluster.Nodes[2];
        foreach (SimulatedNode node in cluster.Nodes)
        {
            if ((node == late ? lateBackup : earlyBackup) is { } backup)
                GrowingCluster.Seed(cluster, node, backup);
        }
        cluster.Heal();
        late.Crash();
        Write(cluster, 1 + random.Next(WritesMax));

        // By the second start, the leader may have only a snapshot to offer.
        bool wasRefused = false;
        for (int start = 0; start < 2; start++)
        {
            late.Start();
            cluster.Run(3_000_000);
            Write(cluster, WritesMax);
            cluster.RunUntil(() => !late.IsWorking || late.Machine!.Applied == cluster.Leader?.Machine!.Applied);
            wasRefused |= !late.IsWorking;
            if (wasRefused && (lateBackup is null || lateBackup == earlyBackup))
                throw new SimulationException($"A member that fits its cluster has stopped: {late.Driver!.StopReason?.Message}");
            if (HashOf(late) != HashOf(wasRefused ? lateBackup! : cluster.Leader!))
                throw new SimulationException(wasRefused ? "A refused member has lost its state." : "Members with different states serve together.");
            late.Crash();
        }
    }

    private static uint HashOf(SimulatedNode node) => ((HashChainStateMachine)node.Machine!).Hash;

    private static void Write(SimulatedCluster cluster, int count)
    {
        for (int index = 0; index < count; index++)
        {
            SimulatedProposal? write = null;
            cluster.RunUntil(() => (write is { Failure: null } ? write : write = cluster.Nodes[0].Propose(new byte[500])).Result is not null);
        }
    }
}
