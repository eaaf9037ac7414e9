using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>Rare orders of events that random runs have found. Each is forced, so the seed only varies the timing.</summary>
public sealed class PeersScenarioTests
{
    public static TheoryData<ulong> Timings => [1, 2, 3];

    [Theory]
    [MemberData(nameof(Timings))]
    public void A_bootstrap_completes_after_the_only_initial_member_that_started_it_crashes(ulong seed)
    {
        using PeersWorld world = new(seed);
        SimulatedReplica[] replicas = Start(world, 4);
        (SimulatedReplica first, SimulatedReplica[] initialMembers, SimulatedReplica bystander) = (replicas[0], replicas[1..3], replicas[3]);
        world.AnchorNode = bystander.Node.Id;

        // An initial member bootstraps only when all nodes have responded after its own binding. The first does not respond to the other two.
        world.LosesProbe = (asker, requested) =>
            (requested == first && initialMembers.Contains(asker) && BootstrapProposalFile.Read(asker.Node.Disk.Root) is not null)
            || (asker == first && initialMembers.Contains(requested) && world.Founded is not null);
        world.RunUntil(() => world.Founded is not null, "the first founder has begun");
        Array.ForEach(initialMembers, initialMember => Cut(world, first, initialMember));
        world.RunUntil(
            () => bystander.Finder.WaitReason.Contains($"cluster at {first.Address}", StringComparison.Ordinal), "the bystander has seen it");
        world.Crash(first);

        world.UntilWritten(bystander, "the other founders have begun, and the bystander has joined");
    }

    [Long]
    [Theory]
    [MemberData(nameof(Timings))]
    public void A_moved_leaders_address_is_recorded_even_if_its_followers_connected_without_a_probe(ulong seed)
    {
        using PeersWorld world = Bootstrapped(seed);
        SimulatedNode leader = world.Cluster.Leader!;
        SimulatedReplica[] followers = [.. world.Running.Where(replica => replica.Node != leader)];
        Array.ForEach(followers, world.Crash);

        // With the longest log, and the followers cut off from each other, only the same leader can be elected.
        _ = world.Running[0].Store.PutAsync("key", "not replicated").AsTask();
        world.Run(100);
        world.Crash(world.Running[0]);
        Cut(world, followers[0], followers[1]);
        world.LosesProbe = (asker, requested) => requested.Node == leader && asker.Node != leader;
        SimulatedReplica[] moved = [.. world.Cluster.Nodes.Select(node => world.Start(node, $"10.0.1.{node.Id}:7001"))];
        world.RunUntil(() => moved.All(replica => replica.Node == leader || IsRecorded(replica)), "the followers are recorded");
        world.Cuts.Clear();
        world.Run(10_000);
        Assert.False(moved.All(IsRecorded));

        world.LosesProbe = null;
        world.RunUntil(() => moved.All(IsRecorded), "the leader is recorded");

        bool IsRecorded(SimulatedReplica replica) => leader.Driver!.Status.Configuration.AddressOf(replica.Node.Id) == replica.Address;
    }

    [Long]
    [Theory]
    [MemberData(nameof(Timings))]
    public void A_restored_copy_stays_separate_when_the_original_probes_it(ulong seed)
    {
        using PeersWorld original = Bootstrapped(seed);
        using PeersWorld copy = Bootstrapped(seed);
        Array.ForEach([.. copy.Running], copy.Crash);
        copy.Run(6000);
        original.ShareNetworkWith(copy);

        // The original's discovery still shows the address of an evicted follower. The copy of the leader gets that address.
        SimulatedReplica evicted = original.Running.First(replica => replica.Node != original.Cluster.Leader);
        original.AnchorNode = evicted.Node.Id;
        original.Crash(evicted);
        SimulatedReplica twin = copy.Start(copy.Cluster.Node(original.Cluster.Leader!.Id), evicted.Address);
        copy.AnchorNode = twin.Node.Id;
        foreach (SimulatedNode volume in copy.Cluster.Nodes.Where(node => node != twin.Node))
            copy.Start(volume, $"10.0.1.{volume.Id}:7001");

        // The worlds fail as soon as a replica connects to the other deployment.
        original.RunUntil(() => twin.HasReportedDuplicate, "the original has probed the copy");
        copy.UntilWritten(twin, "the copy writes");
        original.UntilWritten(original.Running[0], "the original writes");
    }

    [Long]
    [Theory]
    [InlineData(1, true)]
    [InlineData(3, true)]
    [InlineData(1, false)]
    public void Voters_promoted_during_a_full_shutdown_wait_for_a_missing_learner_only_if_it_announced_no_shutdown(int promotions, bool announces)
    {
        using PeersWorld world = Bootstrapped(seed: 1);
        SimulatedReplica[] replaced = [.. world.Running.OrderByDescending(replica => replica.Node == world.Cluster.Leader).Take(promotions)];
        SimulatedReplica[] learners = [.. Enumerable.Range(0, promotions + 1).Select(_ => world.Start(null, world.FreeAddress()))];
        world.UntilAllAreReady();
        world.Run(5000);

        // Only the voters receive a learner's announcement, and only the leader receives its report.
        if (announces)
            Drain(learners[^1]);
        world.Run(100);
        world.Crash(learners[^1]);
        Array.ForEach(replaced, Drain);
        world.RunUntil(
            () => world.Cluster.Leader?.Driver!.Status is { Configuration: { IsJoint: false } members } status && members.IsVoter(status.Self)
                && learners[..^1].All(learner => members.IsVoter(learner.Node.Id)),
            "the other learners are promoted");
        Array.ForEach([.. world.Running], Drain);
        world.Run(8000);
        bool areHandedOver = world.Running.All(static replica => replica.Node.Driver!.HasHandedOverRoles);
        Array.ForEach([.. world.Running], static replica => replica.BeginStop());
        world.Run(8000);

        Assert.Equal((announces, announces), (areHandedOver, world.Running.All(static replica => !replica.Node.IsWorking)));

        static void Drain(SimulatedReplica replica) => replica.Node.PostInput(new ApplicationDrainStartedInput(300));
    }

    private static PeersWorld Bootstrapped(ulong seed)
    {
        PeersWorld world = new(seed);
        Start(world, 3);
        world.UntilAllAreReady();
        world.Run(1000);
        return world;
    }

    private static SimulatedReplica[] Start(PeersWorld world, int count) =>
        [.. Enumerable.Range(1, count).Select(host => world.Start(null, $"10.0.0.{host}:7001"))];

    private static void Cut(PeersWorld world, SimulatedReplica one, SimulatedReplica other) =>
        world.Cuts.UnionWith([(one.Node.Id, other.Node.Id), (other.Node.Id, one.Node.Id)]);
}
