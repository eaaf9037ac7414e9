using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: docs/internals/members.md, "Old lists of members".</summary>
public sealed class OldMemberListTests : IDisposable
{
    private readonly LineLogger _log = new();

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_emptied_member_does_not_lead_on_the_restored_list(bool restarts)
    {
        GrowingCluster world = Grown(ClusterBeginning.Restored, usesPeers: false);

        new GrowthFaults(world).LoseDiskAndLink(restarts);

        Assert.Equal(1, SimulatedList.Members(world.First).Voters.Length);
        AssertWhole(world);
    }

    [Fact]
    public void New_members_of_a_forced_cluster_do_not_elect_each_other_on_the_former_first_list()
    {
        int exposedWorlds = 0;
        for (ulong seed = 1; seed <= 40 && exposedWorlds == 0; seed++)
        {
            GrowingCluster world = new(new SplittableRandom(seed), ClusterBeginning.Forced, peers: null);
            SimulatedNode[] joiners = [world.Cluster.AddNode(), world.Cluster.AddNode()];
            foreach (SimulatedNode joiner in joiners)
            {
                world.First.Change(MembershipChange.AddLearner(joiner.Id, SimulatedCluster.AddressOf(joiner.Id)));
                world.RunUntil(() => joiner.Driver!.Status.Last.Index > LogIndex.Zero, "the new member has an entry");
                world.Cluster.Network.Isolate(joiner.Id, [world.First.Id]);
            }
            exposedWorlds += joiners.All(static node => SimulatedList.Members(node) is { Voters.Length: 3, Incarnations: [] }) ? 1 : 0;

            world.Cluster.Run(100_000);
            joiners[0].Crash();
            joiners[0].Start();
            world.Cluster.Run(5_000_000);

            Assert.All(joiners, static node => Assert.Equal(NodeId.None, node.Driver!.Leader));
        }
        Assert.Equal(1, exposedWorlds);
    }

    [Fact]
    public void A_replica_that_is_removed_while_it_has_only_the_restored_list_joins_again()
    {
        GrowingCluster world = new(new SplittableRandom(1), ClusterBeginning.Restored, new PeersSettings(GrowingCluster.Voters));
        SimulatedNode joiner = world.Cluster.AddNode();
        world.RunUntil(() => joiner.Driver!.Status.Last.Index > LogIndex.Zero, "the replica has the snapshot");
        joiner.Crash();
        world.RunUntil(() => !SimulatedList.Members(world.First).IsMember(joiner.Id), "the replica is removed");

        joiner.Start();

        world.VerifyAgreement(world.Cluster.Nodes);
        Assert.True(SimulatedList.Members(world.First).IsMember(joiner.Id));
    }

    [Fact]
    public void An_emptied_member_with_the_restored_list_can_be_forced()
    {
        GrowingCluster world = Grown(ClusterBeginning.Restored, usesPeers: false);
        new GrowthFaults(world).LoseDiskAndLink(restarts: false);
        foreach (SimulatedNode node in world.Cluster.Nodes)
            node.Crash();

        ClusterRecovery.ForceNewCluster(world.First.Disk.Root, "other");
        ClusterRecovery.ForceNewCluster(world.First.Disk.Root, world.Cluster.Options.ForcedClusterId!);
        world.Cluster.InvariantChecker.ExcusedMember = world.First.Id;
        world.First.Start();

        world.Write(world.First);
        Assert.Equal(Role.Leader, world.First.Driver!.Role);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_that_lost_the_promotion_is_repaired_before_it_serves(bool usesPeers)
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers);
        GrowthFaults faults = new(world);
        faults.LoseEndOfLog(keepsLearners: true);

        faults.ReturnConnected();

        AssertWhole(world);
    }

    [Theory]
    [InlineData(true, true, 0, 1)]
    [InlineData(true, true, 0, 4)]
    [InlineData(true, true, 2, 1)]
    [InlineData(true, false, 0, 1)]
    [InlineData(false, true, 0, 4)]
    [InlineData(false, false, 2, 1)]
    public void A_second_leader_stops_at_the_first_contact_in_any_term_and_both_sides_report_it(
        bool usesPeers, bool keepsLearners, int elections, int starts)
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers);
        GrowthFaults faults = new(world);
        faults.LoseEndOfLog(keepsLearners);
        for (int election = 0; election < elections; election++)
        {
            world.Write(world.Cluster.Nodes[1]);
            SimulatedNode leader = world.Cluster.Leader!;
            leader.Crash();
            leader.Start();
        }

        faults.ReturnCutOff(starts, restartsAtContact: false);

        Assert.Contains(_log.LinesOf(34), static line => line.StartsWith("Node 1 ", StringComparison.Ordinal));
        Assert.Contains(_log.LinesOf(34), static line => !line.StartsWith("Node 1 ", StringComparison.Ordinal));
        AssertWhole(world);
    }

    [Fact]
    public void A_second_leader_that_has_released_the_evidence_reports_the_other_leader_until_there_is_proof()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        new GrowthFaults(world).LoseEndOfLog(keepsLearners: false);
        world.Cluster.InvariantChecker.ExcusedMember = world.First.Id;
        world.Isolate(world.First);
        for (int start = 0; start < 2; start++)
        {
            world.First.Start();
            WriteMany(world, world.First);
            world.Cluster.Run(3_000_000);
            world.First.Machine!.Checkpoint();
            world.First.Crash();
        }

        world.Cluster.Heal();
        world.RunUntil(() => _log.LinesOf(34).Length > 0, "the conflict is reported");

        Assert.True(world.First.IsWorking);
        WriteMany(world, world.Cluster.Nodes[1]);
        WriteMany(world, world.Cluster.Nodes[1]);
        world.RunUntil(() => !world.First.IsWorking, "the second leader stops");

        static void WriteMany(GrowingCluster world, SimulatedNode node)
        {
            for (int write = 0; write < 50; write++)
                world.Write(node);
        }
    }

    [Fact]
    public void Peers_that_have_just_restarted_too_prove_the_promotion()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        GrowthFaults faults = new(world);
        faults.LoseEndOfLog(keepsLearners: true);
        foreach (SimulatedNode peer in world.Cluster.Nodes.Skip(1))
        {
            peer.Crash();
            peer.Start();
        }

        faults.ReturnConnected();

        AssertWhole(world);
    }

    [Fact]
    public void A_member_whose_damage_took_the_third_voter_is_repaired()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        long incarnation = world.First.DiskIncarnation;
        new GrowthFaults(world).DamagePromotion(world.First);

        world.First.Start();

        AssertWhole(world);
        Assert.NotEqual(incarnation, world.First.DiskIncarnation);
        Assert.Contains(world.First.Disk.Files(), static path => path.EndsWith(".damaged", StringComparison.Ordinal));
    }

    [Fact]
    public void The_forecast_for_a_member_whose_damage_took_the_third_voter_depends_on_the_peers()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        new GrowthFaults(world).DamagePromotion(world.First);

        StartForecast forecast = Check(world.First).Forecast;

        Assert.Equal(StartAction.AskPeers, forecast.WithOthers.Action);
        Assert.Contains("on the peers", forecast.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_forecast_for_a_second_leader_is_the_refusal_with_its_remedy()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        new GrowthFaults(world).LoseEndOfLog(keepsLearners: true);
        world.Cluster.InvariantChecker.ExcusedMember = world.First.Id;
        world.Isolate(world.First);
        world.First.Start();
        world.Write(world.First);
        world.Cluster.Heal();
        world.RunUntil(() => !world.First.IsWorking, "the second leader stops");
        world.First.Crash();

        StoppedMemberChecker check = Check(world.First);

        Assert.Equal("refuse (second leader)", check.Forecast.ToString());
        Assert.Equal(Assert.Throws<RaftKvException>(world.First.Start).Message, Assert.Single(check.StateDefects));
    }

    [Fact]
    public void A_removed_member_with_an_older_list_does_not_stop_the_sole_voter()
    {
        GrowingCluster world = Grown(ClusterBeginning.Alone, usesPeers: false);
        long incarnation = world.First.DiskIncarnation;
        world.Cluster.Nodes[2].Crash();
        world.Change(MembershipChange.Remove(new NodeId(3)));
        world.Change(MembershipChange.Demote(new NodeId(2)));
        world.First.Crash();

        world.Cluster.Heal();
        world.Cluster.Run(10_000_000);

        world.VerifyAgreement(world.First, world.Cluster.Nodes[1]);
        Assert.Equal(incarnation, world.First.DiskIncarnation);
        Assert.Empty(_log.LinesOf(34));
    }

    [Theory]
    [InlineData("runs", 100_000)]
    [InlineData("refuses", 300_000)]
    [InlineData("is silent", 2_300_000)]
    public void A_sole_voter_waits_only_for_a_silent_learner_and_not_for_long(string learnerState, long waitMicrosMax)
    {
        GrowingCluster world = new(new SplittableRandom(1), ClusterBeginning.Alone, peers: null);
        SimulatedNode learner = world.Cluster.AddNode();
        world.Change(MembershipChange.AddLearner(learner.Id, SimulatedCluster.AddressOf(learner.Id)));
        world.VerifyAgreement(world.Cluster.Nodes);
        world.First.Crash();
        if (learnerState == "refuses")
            learner.Kill();
        else if (learnerState == "is silent")
            learner.Crash();

        world.First.Start();
        SimulatedProposal write = world.First.Propose([1]);
        world.Cluster.Run(waitMicrosMax);

        Assert.NotNull(write.Result);
        learner.Start();
        world.VerifyAgreement(world.Cluster.Nodes);
    }

    [Fact]
    public void A_cluster_grows_from_one_member_under_random_faults()
    {
        IEnumerable<ulong> seeds = Enumerable.Range(0, Seeds.QuickRounds(60)).Select(static round => Seeds.First + (ulong)round);

        string failures = string.Join('\n', seeds.Select(GrowthStory.Run).OfType<string>());

        Assert.True(failures.Length == 0, failures);
    }

    private static StoppedMemberChecker Check(SimulatedNode node)
    {
        using ScratchLog log = new(node.Disk.Root, node.Disk.Root.OpenDirectory("wal"));
        return new StoppedMemberChecker(node.Disk.Root, log);
    }

    private static void AssertWhole(GrowingCluster world)
    {
        world.RunUntilWhole();
        world.VerifyAgreement(world.Cluster.Nodes);
        Assert.All(world.Cluster.Nodes, static node => Assert.True(node.IsWorking));
    }

    private GrowingCluster Grown(ClusterBeginning beginning, bool usesPeers)
    {
        GrowingCluster world = new(new SplittableRandom(1), beginning, usesPeers ? new PeersSettings(GrowingCluster.Voters) : null, _log);
        world.Write(world.First);
        world.Grow();
        return world;
    }
}
