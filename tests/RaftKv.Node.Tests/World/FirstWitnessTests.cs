using RaftKv.Node.Tests.Support;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>A sole voter adds a witness, which the quorum needs as soon as it votes.</summary>
public sealed class FirstWitnessTests
{
    [Fact]
    public void Writes_continue_while_the_witness_is_unreachable_and_it_can_be_removed()
    {
        (SimulatedCluster cluster, SimulatedNode witness, MembershipChange addition) = WithAbsentWitness(voters: 1);
        SimulatedMembership request = cluster.Leader!.Change(addition);

        SimulatedList.Write(cluster, commands: 3);
        Assert.False(request.IsOver);
        Assert.Null(SimulatedList.Change(cluster, MembershipChange.Remove(witness.Id)));
        cluster.Run(1_000_000);

        Assert.Equal(RaftKvError.MembershipRefused, request.Failure?.Error);
        Assert.False(SimulatedList.Members(cluster.Leader).IsMember(witness.Id));
    }

    [Fact]
    public void The_voter_leads_again_if_it_restarts_before_the_witness_has_the_log()
    {
        (SimulatedCluster cluster, SimulatedNode witness, MembershipChange addition) = WithAbsentWitness(voters: 1);
        RaftKvException? timeout = SimulatedList.Change(cluster, addition);
        Assert.Contains("Unreachable learners", cluster.Nodes[0].Driver!.Health?.Activity, StringComparison.Ordinal);
        cluster.Nodes[0].Crash();

        cluster.Heal();
        SimulatedList.Write(cluster);

        Assert.Contains("Check its address", timeout?.Message, StringComparison.Ordinal);
        Assert.Null(SimulatedList.Change(cluster, addition));
        Assert.True(SimulatedList.Members(cluster.Nodes[0]).IsVoter(witness.Id));
        Assert.True(SimulatedList.Members(witness).IsWitness(witness.Id));
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void A_forced_witness_and_one_for_two_voters_vote_at_once(int voters, bool isForced)
    {
        (SimulatedCluster cluster, SimulatedNode witness, MembershipChange addition) = WithAbsentWitness(voters);

        SimulatedList.Change(cluster, isForced ? addition.Force() : addition);

        Assert.True(SimulatedList.Members(cluster.Nodes[0]).IsVoter(witness.Id));
    }

    private static (SimulatedCluster, SimulatedNode, MembershipChange) WithAbsentWitness(int voters)
    {
        SimulatedCluster cluster = SimulatedList.Settled(seed: 1, voters);
        SimulatedNode witness = cluster.AddNode();
        witness.Crash();
        return (cluster, witness, MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)));
    }
}
