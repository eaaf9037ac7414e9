using RaftKv.Raft;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: <see cref="Discovery.RestoredMemberGuard"/>.</summary>
public sealed class RestoredBesideClusterTests
{
    // About one seed in ten restores the leader before the others have replaced it. In one of 200, they also probe it before its first lookup.
    [Fact]
    public void A_restored_replica_never_leads_beside_its_running_cluster()
    {
        for (int round = 0; round < Seeds.QuickRounds(100); round++)
        {
            SplittableRandom random = new(Seeds.First + (ulong)round);
            PeersSettings peers = new(3) { IsListed = random.Chance(0.5), Moves = random.Chance(0.5) };

            Assert.Null(Record.Exception(() => NewerTruthScenario.RestoreBesideRunningCluster(peers, random)));
        }
    }
}
