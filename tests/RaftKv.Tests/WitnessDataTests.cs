using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Testing.Recovery;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Source: docs/operating/operations.md, "Add a witness".</summary>
public sealed class WitnessDataTests
{
    private const long Second = 1_000_000;
    private const string Secret = "7Gq2xLw9Zr4Tb1Vn8Kd3Hs6Yc5Mf0Pj";

    [Theory, InlineData(0), InlineData(1)]
    public void A_witness_whose_addition_commits_without_it_receives_no_value(ulong seed) => AssertPasses([seed]);

    [Theory, InlineData(2), InlineData(3)]
    public void A_witness_whose_addition_needs_its_vote_drops_its_data_afterwards(ulong seed) => AssertPasses([seed]);

    [Long, Slow]
    [Fact]
    public void A_witness_whose_role_is_committed_keeps_no_value() =>
        AssertPasses(Enumerable.Range(0, Seeds.Rounds(10 * WitnessDataStory.PlotCount)).Select(static i => Seeds.First + (ulong)i));

    [Fact]
    public void An_erasure_names_a_witness_until_the_value_is_gone_from_its_files()
    {
        StoreWorld world = new(seed: 1, members: 2, format: MachineFormat.Newest);
        SimulatedNode leader = world.Cluster.Leader!, follower = world.Cluster.Nodes.Single(node => node != leader);
        KeyValueStore store = world.Store(leader);
        world.Run(store.PutAsync("secret", Secret));
        follower.Crash();
        SimulatedNode witness = world.Cluster.AddNode();
        SimulatedMembership change = leader.Change(MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)).Force());
        world.Cluster.RunUntil(() => change.Succeeded);
        witness.Crash();
        follower.Start();
        _ = world.Store(follower);
        world.Run(store.DeleteAsync(KeyRange.Single("secret")));

        ErasureStatus status = Erase();
        Assert.True(HasSecret(witness));
        Assert.False(status.IsComplete);
        Assert.Contains(status.Members, member => member is { IsAbsent: true, IsDone: false } && member.NodeId == witness.Id);

        witness.Start();
        _ = world.Store(witness);
        world.Cluster.RunUntil(() => leader.Requests!.Status.Health is { Absent.Count: 0 });
        status = Erase();
        Assert.True(status.IsComplete, status.ToString());
        Assert.DoesNotContain(status.Members, member => member.NodeId == witness.Id);
        Assert.DoesNotContain(world.Cluster.Nodes, HasSecret);

        ErasureStatus Erase() => world.Run(new ValueTask<ErasureStatus>(store.EraseAsync()));
    }

    [Fact]
    public void A_dead_witness_is_replaced_by_a_healthy_learner()
    {
        StoreWorld world = new(seed: 1, voters: 3, format: MachineFormat.Newest);
        SimulatedNode witness = AddWitness(world);
        world.Cluster.RunUntil(() => KindsOfMembers().Contains(MemberKind.Learner));

        witness.Crash();
        world.Cluster.Run(120 * Second);

        Assert.Equal([MemberKind.Voter, MemberKind.Voter, MemberKind.Voter], KindsOfMembers());

        MemberKind[] KindsOfMembers() => [.. world.Cluster.Leader!.Requests!.Members.List().Select(static member => member.Kind)];
    }

    [Fact]
    public void A_witness_with_the_setting_Restore_opens()
    {
        using LineLogger log = new();
        StoreWorld world = new(seed: 1, members: 2, format: MachineFormat.Newest);
        SimulatedNode witness = world.Cluster.AddNode();
        KeyValueStoreOptions options = new() { Restore = new() { Target = new MemoryTarget() }, LoggerFactory = log };
        Task Open() => new BootstrapRestoreRunner(witness.Requests!, (KeyValueStateMachine)witness.Machine!, options, default).EnsureRestoredAsync();
        Task firstStart = Open();

        AddWitness(world, witness);
        world.Complete(new ValueTask(firstStart));
        witness.Crash();
        witness.Start();
        world.Complete(new ValueTask(Open()));

        Assert.DoesNotContain(log.Lines, static line => line.Contains("ignores the setting Restore", StringComparison.Ordinal));
    }

    private static void AssertPasses(IEnumerable<ulong> seeds)
    {
        string violations = string.Join('\n', seeds.Select(WitnessDataStory.Run).OfType<string>());
        Assert.True(violations.Length == 0, violations);
    }

    private static SimulatedNode AddWitness(StoreWorld world, SimulatedNode? witness = null)
    {
        witness ??= world.Cluster.AddNode();
        SimulatedMembership change = world.Cluster.Leader!.Change(MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)));
        world.Cluster.RunUntil(() => change.Succeeded && witness.Requests!.Status.IsWitness);
        return witness;
    }

    private static bool HasSecret(SimulatedNode node) =>
        node.Disk.Files().Any(path => node.Disk.ReadFile(path).AsSpan().IndexOf(System.Text.Encoding.ASCII.GetBytes(Secret)) >= 0);
}
