using RaftKv.Raft;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/repair.md, "Data on witnesses".</summary>
public sealed class WitnessStateTests
{
    [Fact]
    public void A_witness_that_had_to_fetch_an_applications_state_deletes_it_at_its_next_start()
    {
        WitnessCluster world = new(new SplittableRandom(1), fullMembers: 2, hasShortLogs: true);
        world.Write(commands: 60);
        world.Cluster.Nodes.Single(node => node != world.Cluster.Leader).Crash();
        SimulatedNode witness = world.Cluster.AddNode();
        world.Change(MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)).Force(), members => members.IsVoter(witness.Id));
        world.RunUntilSettled(witness);
        world.Write(commands: 1);
        Assert.NotEqual(0, ((HashChainStateMachine)witness.Machine!).AppliedCommandCount);

        witness.Crash();
        world.Cluster.Heal();

        world.VerifyAgreement();
        Assert.Equal(0, ((HashChainStateMachine)witness.Machine!).AppliedCommandCount);
        Assert.DoesNotContain(witness.Disk.Files(), static path => path.StartsWith("store/", StringComparison.Ordinal));
    }
}
