using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>Source: docs/internals/members.md, who votes.</summary>
public sealed class VotePlacementTests
{
    private const int ProvenMillis = 190_000;

    [Fact]
    public void A_new_cluster_in_three_zones_survives_the_loss_of_one()
    {
        using PlacedPods pods = new(seed: 1);
        pods.Start("aabbcc");
        pods.World.RunUntil(() => pods.Voters.Length > 0, "there is a leader");

        pods.SurviveLossOf("a");
    }

    [Fact]
    public void A_bootstrap_gives_the_votes_to_the_lowest_ordinals()
    {
        using PlacedPods pods = new(seed: 1);
        foreach (int ordinal in new[] { 4, 3, 2, 1, 0 })
            pods.Start(zone: null, ordinal);
        pods.World.UntilAllAreReady();

        Assert.Equal([0, 1, 2], Ordinals(pods));
    }

    [Long]
    [Fact]
    public void A_zone_whose_pod_starts_just_after_the_bootstrap_gets_a_vote_within_seconds()
    {
        using PlacedPods pods = Ready("aab");
        pods.Start("bcc");

        pods.UntilSpread(seconds: 10);
        pods.SurviveLossOf("a");
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_zone_regains_its_vote_within_seconds_after_its_only_pod_is_replaced(bool keepsVolume)
    {
        using PlacedPods pods = Ready("abca");
        pods.World.Run(ProvenMillis);

        pods.Restart(pods.World.Running[2], keepsVolume);

        pods.UntilSpread(seconds: 5);
    }

    [Long]
    [Fact]
    public void A_crashing_pod_gets_no_vote_although_its_zone_has_none()
    {
        using PlacedPods pods = Ready("aab");
        pods.World.Run(10_000);
        SimulatedReplica pod = pods.Start("c")[0];
        pods.World.Ticked = () => Assert.DoesNotContain(pod.Node.Id, pods.Voters);

        foreach (int lifeMillis in new[] { 5000, 40_000 })
        {
            pods.World.Run(lifeMillis);
            pods.World.Crash(pod);
            pod = pods.World.Start(pod.Node, pod.Address);
        }
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_lowest_ordinals_vote_three_minutes_after_a_rolling_restart(bool leaderChanges)
    {
        using PlacedPods pods = new(seed: 1);
        SimulatedReplica[] started = [.. Enumerable.Range(0, 5).Select(ordinal => pods.Start(zone: null, ordinal))];
        PeersWorld world = pods.World;
        world.UntilAllAreReady();
        foreach (SimulatedReplica pod in Enumerable.Reverse(started))
            pods.Restart(pod, keepsVolume: true);
        Assert.NotEqual([0, 1, 2], Ordinals(pods));

        world.Run(ProvenMillis / 2);
        if (leaderChanges)
            world.Cluster.Leader!.TransferLeadership();
        world.Run(ProvenMillis / 2);

        Assert.Equal([0, 1, 2], Ordinals(pods));
        new FullShutdown(world).Run();
        foreach (SimulatedNode volume in world.Cluster.Nodes.Take(3))
            world.Start(volume, world.FreeAddress());
        world.UntilWritten(world.Running[0], "three pods have a quorum");
    }

    private static PlacedPods Ready(string zones)
    {
        PlacedPods pods = new(seed: 1);
        pods.Start(zones);
        pods.World.UntilAllAreReady();
        return pods;
    }

    private static int[] Ordinals(PlacedPods pods) => [.. pods.Voters.Select(voter => pods.PlacementOf(voter).Ordinal!.Value).Order()];
}
