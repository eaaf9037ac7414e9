using System.Net;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.World;

/// <summary>Source: <see cref="JoinedClusterMarkers"/>, docs/internals/members.md, "Joining a forced cluster".</summary>
public sealed class ForcedClusterJoinTests
{
    private const int Commands = 40;

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void New_members_that_restart_midway_join_a_cluster_that_was_forced_twice(bool usesPeers, bool hasSnapshots)
    {
        SimulatedCluster forcedOnce = Force(CreateOld(usesPeers, hasSnapshots), "second", seed: 1);
        SimulatedList.Write(forcedOnce, Commands);
        for (ulong seed = 1; seed <= 3; seed++)
        {
            SimulatedCluster cluster = Force(forcedOnce, "third", seed);

            SimulatedNode[] joiners = new ForcedClusterGrowth(cluster, cluster.Nodes[0], new SplittableRandom(seed)).GrowAndLoseSurvivor();

            Assert.All(joiners, node => Assert.Equal(2 * Commands, ((ListMachine)node.Machine!).Count));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_witness_joins_and_a_data_member_may_take_the_ID_of_a_former_witness(bool hasSnapshots)
    {
        SimulatedCluster old = CreateOld(usesPeers: false, hasSnapshots);
        Add(old, old.AddNode(), asWitness: true);
        SimulatedList.Write(old, Commands);
        SimulatedCluster cluster = Force(old, "new", seed: 1);
        (SimulatedNode witness, SimulatedNode dataMember) = (cluster.Nodes[1], cluster.Nodes[3]);

        // With snapshots, the log is released while the member is down, so it needs a second one while its own still lists the witness.
        JoinHalfway(cluster, dataMember, static node => SimulatedList.Members(node).IsWitness(node.Id));
        cluster.Run(5_000_000);
        SimulatedList.Write(cluster, Commands);
        dataMember.Start();
        Add(cluster, witness, asWitness: true);
        cluster.RunUntil(() => HasJoined(witness) && HasJoined(dataMember));
        cluster.Run(500_000);
        cluster.Nodes[0].Retire();
        SimulatedList.Write(cluster);

        Assert.Equal((3 * Commands) + 1, ((ListMachine)dataMember.Machine!).Count);
    }

    [Fact]
    public void A_half_joined_member_dials_no_former_address_and_is_accepted_only_by_the_cluster_that_it_joins()
    {
        SimulatedCluster old = CreateOld(usesPeers: false, hasSnapshots: true);
        (SimulatedCluster cluster, SimulatedCluster twin) = (Force(old, "new", seed: 2), Force(old, "new", seed: 3));
        SimulatedNode joiner = cluster.Nodes[1];
        JoinHalfway(cluster, joiner, static node => SimulatedList.Members(node).Identity != 0);

        joiner.Start();

        Assert.Equal(SimulatedList.Members(old.Nodes[0]).Identity, SimulatedList.Members(joiner).Identity);
        Assert.Contains($"joined-0-{SimulatedList.Members(cluster.Nodes[0]).Identity:x16}", joiner.Disk.Root.List());
        Assert.Null(Mismatch(joiner, cluster.Nodes[0]));
        Assert.Empty(joiner.DialedPeers);
        Assert.All(
            [Mismatch(joiner, old.Nodes[0]), Mismatch(old.Nodes[0], joiner), Mismatch(joiner, twin.Nodes[0]), Mismatch(twin.Nodes[0], joiner)],
            mismatch => Assert.Contains("two different clusters", mismatch, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_that_an_earlier_release_left_stuck_joins_with_an_empty_directory(bool hasSnapshots)
    {
        SimulatedCluster cluster = Force(CreateOld(usesPeers: false, hasSnapshots), "new", seed: 2);
        SimulatedNode joiner = cluster.AddNode();
        JoinHalfway(cluster, joiner, static node => ((ListMachine)node.Machine!).Count > 0);
        JoinedClusterMarkers.DeleteAll(joiner.Disk.Root);
        joiner.Start();
        cluster.Run(3_000_000);
        Assert.Contains("two different clusters", Mismatch(joiner, cluster.Nodes[0]), StringComparison.Ordinal);

        joiner.Wipe();
        joiner.Start();

        cluster.RunUntil(() => HasJoined(joiner));
        Assert.Equal(Commands, ((ListMachine)joiner.Machine!).Count);
    }

    [Fact]
    public void A_member_that_has_joined_a_forced_cluster_stops_when_it_is_removed()
    {
        SimulatedCluster cluster = Force(CreateOld(usesPeers: false, hasSnapshots: false), "new", seed: 2);
        SimulatedNode joiner = cluster.Nodes[1];
        Add(cluster, joiner);
        cluster.RunUntil(() => HasJoined(joiner));

        Assert.Null(SimulatedList.Change(cluster, MembershipChange.Remove(joiner.Id)));

        cluster.RunUntil(() => !joiner.IsWorking);
        Assert.Equal(NodeErrorFactory.RemovedFromCluster(joiner.Id).Message, joiner.Driver!.StopReason!.Message);
    }

    [Fact]
    public void A_member_that_joins_an_ordinary_cluster_writes_no_marker()
    {
        SimulatedCluster cluster = CreateOld(usesPeers: false, hasSnapshots: false);
        SimulatedNode joiner = cluster.AddNode();

        Add(cluster, joiner);

        cluster.RunUntil(() => HasJoined(joiner));
        Assert.DoesNotContain(cluster.Nodes.SelectMany(node => node.Disk.Root.List()), name => name.StartsWith("joined", StringComparison.Ordinal));
    }

    private static string? Mismatch(SimulatedNode from, SimulatedNode to) =>
        to.IdentityTracker!.FindClusterMismatch(from.Id, from.IdentityTracker!.GetOwnIdentityToSend(to.Id));

    private static bool HasJoined(SimulatedNode node) => node.Driver!.Status is var status && status.Configuration.IsVoter(node.Id)
        && status.Configuration.IncarnationOf(node.Id) == node.DiskIncarnation && node.Driver.Applied >= status.ConfigurationIndex;

    private static void Add(SimulatedCluster cluster, SimulatedNode node, bool asWitness = false)
    {
        node.IsWitness = asWitness;
        node.Start();
        EndPoint address = SimulatedCluster.AddressOf(node.Id);
        cluster.Leader!.Change(asWitness ? MembershipChange.AddWitness(node.Id, address) : MembershipChange.Add(node.Id, address));
    }

    private static void JoinHalfway(SimulatedCluster cluster, SimulatedNode node, Func<SimulatedNode, bool> isHalfway)
    {
        Add(cluster, node);
        cluster.RunUntil(() => isHalfway(node));
        node.Kill();
    }

    private static SimulatedCluster CreateOld(bool usesPeers, bool hasSnapshots)
    {
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = 100, Formats = SimulatedList.Today, Peers = usesPeers ? new PeersSettings(3) : null, Voters = usesPeers ? 3 : 0,
            OpenMachine = (_, files) => hasSnapshots ? new TravellingList(files, commandsPerCheckpoint: 5) : new ListMachine(),
        });
        cluster.RunUntil(() => cluster.Nodes.All(node => HasJoined(node) && SimulatedList.Members(node).Identity != 0));
        SimulatedList.Write(cluster, Commands);
        return cluster;
    }

    // Forces a cluster from a copy of member 1. Each message carries one entry, so a new member passes through every former configuration.
    private static SimulatedCluster Force(SimulatedCluster old, string name, ulong seed)
    {
        old.Run(500_000);
        SimulatedCluster cluster = new(new SimulatedClusterOptions
        {
            Seed = seed + (1000 * old.Options.Seed), Members = old.Nodes.Count, Formats = SimulatedList.Today, Peers = old.Options.Peers,
            Voters = old.Options.Voters, OpenMachine = old.Options.OpenMachine, ForcedClusterId = name, MessageBytesMax = 1, LogBytesKeptMax = 0,
        });
        foreach (SimulatedNode node in cluster.Nodes.Skip(1))
            node.Wipe(waits: true);
        SimulatedNode survivor = cluster.Nodes[0];
        survivor.RestoreDisk(new SurvivorDisk(old, old.Nodes[0], new SplittableRandom(seed)).Files);
        ClusterRecovery.ForceNewCluster(survivor.Disk.Root, name);
        survivor.Start();
        cluster.InvariantChecker.OnForced(survivor);
        cluster.RunUntil(() => survivor.IdentityTracker!.HasClusterIdentity);
        return cluster;
    }
}
