using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;
using static RaftKv.Node.Tests.Support.SimulatedList;

namespace RaftKv.Node.Tests.World;

/// <summary>
/// Source: docs/internals/members.md, who votes, and health. The tests add learners as discovery does; the simulator checks each decision.
/// </summary>
public sealed class AutopilotTests
{
    private const long Second = 1_000_000;

    [Fact]
    public void A_dead_voter_is_replaced_within_fifteen_seconds_and_removed_later()
    {
        for (ulong seed = 1; seed <= 6; seed++)
        {
            SimulatedCluster cluster = Started(seed, learners: 1);
            (SimulatedNode dead, SimulatedNode learner) = (cluster.Nodes[(int)(seed % 3)], cluster.Nodes[3]);
            dead.Crash();
            long diedAt = cluster.NowMicros;

            cluster.RunUntil(() => learner.Driver!.Health is { FailuresTolerated: 0, IsDegraded: true } health && health.Absent.Contains(dead.Id));
            cluster.RunUntil(() => learner.Driver!.Health is { FailuresTolerated: 1 } && Members(learner).IsVoter(learner.Id));

            Assert.InRange(cluster.NowMicros - diedAt, 9 * Second, 15 * Second);
            cluster.RunUntil(() => !Members(learner).IsMember(dead.Id) && learner.Driver!.Health is { IsDegraded: false }, 130 * Second);
        }
    }

    [Fact]
    public void A_learner_replaces_a_voter_whose_disk_hangs_and_restores_fault_tolerance()
    {
        SimulatedCluster cluster = Started(1, learners: 1);
        (SimulatedNode leader, SimulatedNode learner) = (cluster.Leader!, cluster.Nodes[3]);
        SimulatedNode hung = Followers(cluster)[0];
        hung.Conditions.DiskHangs = true;
        Write(cluster);

        cluster.Run(9 * Second);
        Assert.True(Members(leader).IsVoter(hung.Id));
        cluster.Run(5 * Second);
        Assert.Equal((false, true), (Members(leader).IsVoter(hung.Id), Members(leader).IsVoter(learner.Id)));
        leader.Crash();
        Write(cluster);
    }

    [Long]
    [Fact]
    public void No_voter_loses_its_vote_when_all_disks_are_equally_slow()
    {
        SimulatedCluster cluster = Started(1, learners: 1);
        Configuration before = Members(cluster.Leader!);
        foreach (SimulatedNode node in cluster.Nodes)
            node.Conditions.DiskMicrosMax = 2_600_000;

        for (int tenth = 0; tenth < 600; tenth++)
        {
            cluster.Nodes[0].Propose([1]);
            cluster.Run(Second / 10);
            Assert.All(cluster.Nodes, node => Assert.Equal(before.Voters, Members(node).Voters));
        }
    }

    [Long]
    [Theory]
    [InlineData(15, false)]
    [InlineData(15, true)]
    [InlineData(170, false)]
    [InlineData(170, true)]
    public void Preferred_pods_get_no_votes_until_they_stop_crashing(int lifeSeconds, bool byZone)
    {
        SimulatedCluster cluster = byZone
            ? Started(1, learners: 2, zoneOf: member => member.Value <= 3 ? "a" : $"{member}")
            : Started(1, learners: 2, ordinalOf: member => (int)(member.Value + 1) % 5);
        SimulatedNode[] pods = [cluster.Nodes[3], cluster.Nodes[4]];
        for (int life = 0; life < 3; life++)
        {
            cluster.Run(lifeSeconds * Second);
            Assert.DoesNotContain(pods, pod => Members(cluster.Leader!).IsVoter(pod.Id));
            Array.ForEach(pods, pod => pod.Crash());
            cluster.Run(3 * Second);
            Write(cluster);
            Array.ForEach(pods, pod => pod.Start());
        }

        cluster.RunUntil(() => pods.All(pod => Members(pod).IsVoter(pod.Id)), 400 * Second);
    }

    [Long]
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_rollout_keeps_the_number_of_voters_and_leaves_no_stale_members(int replicas)
    {
        for (ulong seed = 1; seed <= 5; seed++)
        {
            SimulatedCluster cluster = Started(seed, initialMembers: replicas);
            for (int oldest = 0; oldest < 9; oldest++)
            {
                Join(cluster);
                Assert.InRange(Stop(cluster, cluster.Nodes[oldest]), 0, 2 * Second);
                Write(cluster);
            }
            UntilOnlyTheRunningVote(cluster);
        }
    }

    [Long]
    [Fact]
    public void Any_seventeen_of_twenty_replicas_can_stop_at_once()
    {
        for (ulong seed = 1; seed <= 4; seed++)
        {
            SimulatedCluster cluster = Started(seed, learners: 17);
            SimulatedNode[] leaving = [.. cluster.Nodes.OrderBy(node => seed == 1 ? (ulong)node.Id.Value : cluster.Random.NextUInt64()).Take(17)];
            Assert.InRange(Stop(cluster, leaving), 0, 4 * Second);
            UntilOnlyTheRunningVote(cluster);
        }
    }

    [Fact]
    public void With_no_learner_available_a_voter_stops_immediately_and_keeps_its_vote()
    {
        SimulatedCluster cluster = Started(1);
        foreach (SimulatedNode node in cluster.Nodes)
        {
            Assert.InRange(Stop(cluster, node), 0, Second);
            node.Start();
            cluster.RunUntil(() => IsReady(node) && node.Driver!.Health is { IsDegraded: false, Voters: 3, FailuresTolerated: 1 });
        }
    }

    [Fact]
    public void A_replica_that_joins_while_a_voter_is_down_is_ready_only_once_it_votes()
    {
        SimulatedCluster cluster = Started(1);
        Followers(cluster)[0].Crash();
        cluster.RunUntil(() => cluster.Leader!.Driver!.Health!.Activity.Contains("start another replica", StringComparison.Ordinal));
        SimulatedNode replica = Join(cluster);
        Assert.True(Members(replica).IsVoter(replica.Id));
    }

    [Fact]
    public void A_single_member_grows_to_three_voters_in_one_step()
    {
        SimulatedCluster cluster = Started(1, initialMembers: 1, learners: 1);
        cluster.Run(5 * Second);
        Assert.Equal(1, Members(cluster.Leader!).Voters.Length);
        Join(cluster);
        UntilOnlyTheRunningVote(cluster);
    }

    [Long]
    [Fact]
    public void Votes_spread_over_the_zones()
    {
        SimulatedCluster cluster = Started(1, learners: 4, zoneOf: Zone);
        cluster.RunUntil(
            () => Members(cluster.Leader!) is { IsJoint: false } members && members.Voters.ToArray().DistinctBy(Zone).Count() == 3, 190 * Second);
        Configuration spread = Members(cluster.Leader!);
        cluster.Run(20 * Second);
        Assert.Equal(spread.Voters, Members(cluster.Leader!).Voters);

        static string Zone(NodeId member) => member.Value switch { <= 4 => "a", <= 6 => "b", _ => "c" };
    }

    [Fact]
    public void With_manual_membership_an_absent_member_is_reported_to_all_and_not_replaced()
    {
        SimulatedCluster cluster = Settled(1, members: 5);
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Driver!.Health is { FailuresTolerated: 2, IsDegraded: false }));
        SimulatedNode dead = Followers(cluster)[0];
        dead.Crash();
        cluster.RunUntil(() => cluster.Nodes.All(node => node == dead || node.Driver!.Health is { FailuresTolerated: 1, Absent: [_] }), 3 * Second);
        cluster.Run(20 * Second);
        dead.Start();
        cluster.RunUntil(() => cluster.Nodes.All(node => node.Driver!.Health is { FailuresTolerated: 2, IsDegraded: false }));
    }

    [Long]
    [Fact]
    public void The_cluster_returns_to_three_healthy_voters_after_stops_crashes_and_partitions()
    {
        for (ulong seed = 1; seed <= 15; seed++)
        {
            SimulatedCluster cluster = Started(seed, learners: 3, zoneOf: member => $"{member.Value % 3}");
            cluster.Network.Faults = new NetworkFaults { LossChance = 0.05, RepeatChance = 0.02, LateChance = 0.02, LateMicrosMax = 2 * Second };
            for (int step = 0; step < 25; step++)
            {
                Disturb(cluster, cluster.Nodes[cluster.Random.Range(0, cluster.Nodes.Count)]);
                cluster.Run(cluster.Random.Next(4 * Second));
                foreach (SimulatedNode stopped in cluster.Nodes.Where(node => node.IsUp && !node.IsWorking))
                    stopped.Exit();
                AddOutsiders(cluster);
            }
            cluster.Run(6 * Second);
            foreach (SimulatedNode stopped in cluster.Nodes.Where(node => !node.IsWorking))
                stopped.Exit();
            cluster.Heal();
            for (int round = 0; round < 10; round++)
            {
                cluster.Run(Second);
                AddOutsiders(cluster);
            }
            Write(cluster);
            cluster.RunUntil(() => cluster.Nodes.All(node => IsReady(node) && node.Driver!.Health is { Voters: 3, FailuresTolerated: 1 }));
        }
    }

    private static void Disturb(SimulatedCluster cluster, SimulatedNode node)
    {
        switch (cluster.Random.Range(0, 6))
        {
            case 0:
                node.Crash();
                break;
            case 1:
                node.Stop();
                break;
            case 2:
                cluster.Network.Isolate(node.Id, [.. cluster.Nodes.Select(other => other.Id)]);
                break;
            case 3:
                cluster.Network.Heal();
                break;
            default:
                cluster.Nodes.FirstOrDefault(other => !other.IsUp)?.Start();
                break;
        }
    }

    private static void AddOutsiders(SimulatedCluster cluster)
    {
        if (cluster.Leader is not { IsWorking: true } leader)
            return;
        foreach (SimulatedNode node in cluster.Nodes.Where(node => node.IsWorking && !Members(leader).IsMember(node.Id)))
            leader.Change(MembershipChange.AddLearner(node.Id, SimulatedCluster.AddressOf(node.Id)));
    }

    private static SimulatedCluster Started(
        ulong seed, int initialMembers = 3, int learners = 0, Func<NodeId, string?>? zoneOf = null, Func<NodeId, int?>? ordinalOf = null)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = seed, Members = initialMembers, Voters = 3, ZoneOf = zoneOf, PodOrdinalOf = ordinalOf, Formats = Today,
            OpenMachine = (_, _) => new ListMachine(),
        });
        Write(cluster, 3);
        for (int i = 0; i < learners; i++)
            Join(cluster);
        cluster.Run(2 * Second);
        return cluster;
    }

    private static SimulatedNode Join(SimulatedCluster cluster)
    {
        SimulatedNode node = cluster.AddNode();
        Assert.Null(Change(cluster, MembershipChange.AddLearner(node.Id, SimulatedCluster.AddressOf(node.Id))));
        cluster.RunUntil(() => IsReady(node));
        return node;
    }

    // Each process ends as soon as its member has stopped. Returns how long the last one took.
    private static long Stop(SimulatedCluster cluster, params SimulatedNode[] nodes)
    {
        long requestedAt = cluster.NowMicros;
        Array.ForEach(nodes, node => node.Stop());
        while (nodes.Any(node => node.IsUp))
        {
            cluster.RunUntil(() => nodes.Any(node => node.IsUp && !node.IsWorking));
            nodes.First(node => node.IsUp && !node.IsWorking).Exit();
        }
        return cluster.NowMicros - requestedAt;
    }

    // Sooner than a dead voter would be replaced.
    private static void UntilOnlyTheRunningVote(SimulatedCluster cluster)
    {
        NodeId[] running = [.. cluster.Nodes.Where(node => node.IsUp).Select(node => node.Id)];
        cluster.RunUntil(
            () => cluster.Leader is { } leader && Members(leader) is { IsJoint: false, Learners: [] } members
                && members.Voters.SequenceEqual(running),
            5 * Second);
    }
}
