using RaftKv.Backups;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Simulates recoveries that would put a second cluster beside newer data. A random scenario with backups may end with one, because its own checks
/// allow only one cluster. <see cref="DisasterRecoveryScenario"/> has the older copy of a single member.
/// </summary>
internal static class NewerTruthScenario
{
    private const long Second = 1_000_000;

    /// <param name="backups">The target of a cluster that has saved backups.</param>
    /// <param name="random">Chooses the recovery and its faults.</param>
    public static void Run(SimulatedBackupTarget backups, SplittableRandom random)
    {
        PeersSettings peers = new(3) { IsListed = random.Chance(0.5), Moves = random.Chance(0.5) };
        switch (random.Next(6))
        {
            case 0:
                RestoreBesideRunningCluster(peers, random);
                break;
            case 1:
                MeetOldClusterLater(peers, random);
                break;
            case 2 when backups.Files.Values.Any(static file => file.Name is not null):
                LoseAllDisksWithOwnTargets(backups, random);
                break;
        }
    }

    /// <summary>One of three replicas loses its disk, and an operator restores it from a copy of its cluster's state.</summary>
    public static void RestoreBesideRunningCluster(PeersSettings peers, SplittableRandom random)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }),
            Peers = peers,
            Voters = peers.Voters,
        });
        cluster.RunUntil(() => cluster.Nodes.All(static node => node.Requests!.Status.IsReady));
        (SimulatedNode restored, SimulatedNode source) = (cluster.Nodes[0], cluster.Nodes[1]);
        SimulatedProposal write = source.Propose([1]);
        cluster.RunUntil(() => write.IsOver);
        source.Machine!.Checkpoint();
        Action restore = GrowingCluster.PrepareSeeding(cluster, restored, source, members: 1);
        cluster.InvariantChecker.OnDiskWiped(restored.Id);
        restore();
        restored.Disk.Crash();
        cluster.Run(1 + random.Next(2 * Second));

        // The others may still be electing a leader. If that takes too long, the restored member cannot tell them from a lost quorum.
        restored.Start();
        long electionDeadline = cluster.NowMicros + (2 * Second);
        bool IsElectionLate() => cluster.NowMicros > electionDeadline && cluster.Leader is null;
        cluster.RunUntil(() => !restored.IsWorking || restored.Driver!.Role != Role.Follower || IsElectionLate());
        Require(!restored.IsWorking || restored.Driver!.Role == Role.Follower, "a restored replica leads beside its running cluster");
        restored.Wipe();
        restored.Start();
        cluster.RunUntil(() => restored.Requests!.Status.IsReady && restored.Machine!.Applied == source.Machine.Applied);
    }

    // Discovery shows the old cluster only after the restored one has begun to serve.
    private static void MeetOldClusterLater(PeersSettings peers, SplittableRandom random)
    {
        GrowingCluster restored = new(random, ClusterBeginning.Restored, peers);
        restored.Write(restored.First);
        bool hasGrown = random.Chance(0.5);
        if (hasGrown)
            restored.Grow();
        restored.Cluster.PeerDirectory!.ShowsStranger = true;
        restored.Cluster.Run(5 * Second);
        Require(
            restored.First.IsWorking == hasGrown,
            hasGrown ? "a restored cluster that has grown stops for another one" : "a restored sole voter goes on serving beside the old cluster");
    }

    // Only one member's target has the backups. The members start at different times, and restart.
    private static void LoseAllDisksWithOwnTargets(SimulatedBackupTarget backups, SplittableRandom random)
    {
        int members = random.Chance(0.7) ? 3 : 5;
        SimulatedBackupTarget[] targets = [.. Enumerable.Range(0, members).Select(index => new SimulatedBackupTarget(random.Fork($"{index}")))];
        SimulatedBackupTarget usedTarget = targets[random.Next(members)];
        foreach ((string name, SimulatedBackupFile file) in backups.Files)
            usedTarget.Files[name] = file;
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = members,
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }),
            NewStoreChecksOf = member => new NewStoreChecks
            {
                FindBootstrapObjection = EarlierBackupDetector.CreateCheck(
                    new() { Backup = new() { Target = targets[member.Value - 1] } }, timeoutClock: null, default),
                DiffersBetweenMembers = true,
            },
        });
        foreach (SimulatedNode node in cluster.Nodes)
        {
            for (int restartsLeft = 1 + random.Next(2); restartsLeft > 0; restartsLeft--)
            {
                long crashMicros = restartsLeft == 1 ? 0 : random.Next(6 * Second);
                cluster.Events.ScheduleAfter(crashMicros, node.Crash);
                long outageMicrosMax = targets[node.Id.Value - 1] == usedTarget ? 14 * Second : random.Chance(0.7) ? Second : 5 * Second;
                cluster.Events.ScheduleAfter(crashMicros + 1 + random.Next(outageMicrosMax), node.Start);
            }
        }
        cluster.Network.Faults = new NetworkFaults { LossChance = random.Chance(0.5) ? 0 : 0.3 };
        long endMicros = cluster.NowMicros + (12 * Second);
        cluster.RunUntil(() => cluster.Leader is not null || cluster.NowMicros > endMicros);
        Require(cluster.Leader is null, "empty members have bootstrapped a cluster, although one of them has its backups");

        usedTarget.Files.Clear();
        cluster.Heal();
        cluster.RunUntil(() => cluster.Nodes.All(static node => node.Requests!.Status.IsReady), microsMax: 40 * Second);
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException($"Newer truth: {violation}.");
    }
}
