using RaftKv.Node;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Two full members and a witness tolerate one failure.</summary>
public sealed class WitnessFailoverTests
{
    private const int Writers = 16;

    private readonly StoreWorld _world = new(seed: 1, members: 2);
    private readonly SimulatedNode _leader;
    private readonly SimulatedNode _follower;

    public WitnessFailoverTests()
    {
        _leader = _world.Cluster.Leader!;
        _follower = _world.Cluster.Nodes.Single(node => node != _leader);
        SimulatedNode witness = _world.Cluster.AddNode();
        SimulatedMembership change = _leader.Change(MembershipChange.AddWitness(witness.Id, SimulatedCluster.AddressOf(witness.Id)));
        _world.Cluster.RunUntil(() => change.Succeeded && witness.Driver!.Commit == _leader.Driver!.Commit);
        _world.Run(_world.Store(_leader).PutAsync("before", "v"));
    }

    [Fact]
    public void A_follower_that_was_briefly_behind_takes_over_with_every_acknowledged_write()
    {
        _follower.Pause();
        Task[] writes = [.. Enumerable.Range(0, Writers).Select(writer => _world.Store(_leader).PutAsync($"k{writer}", "v").AsTask())];
        _world.Cluster.Run(300_000);
        string[] acknowledged = ["before", .. Enumerable.Range(0, Writers).Where(i => writes[i].IsCompletedSuccessfully).Select(i => $"k{i}")];

        // The restart discards the messages that were queued for the follower, as the end of the leader's connection would.
        _leader.Kill();
        _follower.Kill();
        _follower.Start();

        KeyValueStore store = _world.Store(_world.NextLeader(_leader));
        _world.Run(store.PutAsync("after", "v"));
        Assert.All(acknowledged, key => Assert.NotNull(_world.Run(store.GetAsync(key))));
    }

    [Fact]
    public void The_status_reports_one_copy_until_the_follower_can_take_over_again()
    {
        KeyValueStore store = _world.Store(_leader);
        Assert.False(store.Status.WritesHaveOneCopy);

        _follower.Crash();
        _world.Run(store.PutAsync("alone", "v"));
        _world.Cluster.RunUntil(() => store.Status.WritesHaveOneCopy, microsMax: 200_000);
        _follower.Start();
        _world.Cluster.RunUntil(() => !store.Status.WritesHaveOneCopy);
        _leader.Crash();

        Assert.NotNull(_world.Run(_world.Store(_world.NextLeader(_leader)).GetAsync("alone")));
    }
}
