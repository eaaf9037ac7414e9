using RaftKv.Node;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Tests;

/// <summary>A witness has no data, so it refuses every request and says why.</summary>
public sealed class WitnessTests
{
    private readonly StoreWorld _world = new(seed: 1, members: 2);
    private readonly SimulatedNode _witness;

    public WitnessTests() => _witness = _world.Cluster.AddNode();

    [Fact]
    public void A_witness_refuses_reads_writes_and_watches_and_is_not_ready()
    {
        AddWitness();
        _world.Run(_world.Store(_world.Cluster.Leader!).PutAsync("k", "v"));
        KeyValueStore store = _world.Store(_witness);

        AssertRefused(store.GetAsync("k"));
        AssertRefused(store.GetAsync("k", new ReadOptions { Serializable = true }));
        AssertRefused(store.CountAsync(KeyRange.All));
        AssertRefused(store.Leases.ListAsync());
        AssertRefused(store.PutAsync("k", "other"));
        AssertRefused(store.WatchAsync(KeyRange.All).FirstAsync());
        Assert.Contains("witness", store.Status.NotReadyReason, StringComparison.Ordinal);
        Assert.Equal("v", _world.Run(_world.Store(_world.Cluster.Leader!).GetAsync("k"))!.ValueText);
    }

    [Fact]
    public void A_pending_watch_fails_when_its_member_becomes_a_witness()
    {
        KeyValueStore store = _world.Store(_witness);
        ValueTask<WatchBatch> watch = store.WatchAsync(KeyRange.Single("never")).FirstAsync();

        AddWitness();

        AssertRefused(watch);
    }

    [Fact]
    public void A_witness_that_is_added_again_as_a_full_member_serves_nothing_until_it_has_every_key()
    {
        AddWitness();
        KeyValueStore leader = _world.Store(_world.Cluster.Leader!);
        _world.Run(leader.PutAsync("old", "v"));
        _world.Cluster.Run(1_000_000);
        _witness.Crash();
        Change(MembershipChange.Remove(_witness.Id));
        Change(MembershipChange.Add(_witness.Id, SimulatedCluster.AddressOf(_witness.Id)));
        _world.Run(leader.PutAsync("new", "v"));

        _witness.Start();
        KeyValueStore store = _world.Store(_witness);
        _world.Cluster.RunUntil(() => store.Status.IsRebuilding);
        Assert.Throws<RaftKvException>(() => _world.Run(store.GetAsync("old")));
        Assert.Throws<RaftKvException>(() => _world.Run(store.GetAsync("old", new ReadOptions { Serializable = true })));
        _world.Cluster.RunUntil(() => store.Status.NotReadyReason is null);

        Assert.Equal(2, _world.Run(store.CountAsync(KeyRange.All)));
    }

    private void Change(MembershipChange change)
    {
        SimulatedMembership request = _world.Cluster.Leader!.Change(change);
        _world.Cluster.RunUntil(() => request.Succeeded);
    }

    private void AddWitness()
    {
        SimulatedMembership change = _world.Cluster.Leader!.Change(MembershipChange.AddWitness(_witness.Id, SimulatedCluster.AddressOf(_witness.Id)));
        _world.Cluster.RunUntil(() => change.Succeeded && _witness.Driver!.Commit == _world.Cluster.Leader!.Driver!.Commit);
    }

    private void AssertRefused<T>(ValueTask<T> request)
    {
        RaftKvException refused = Assert.Throws<RaftKvException>(() => _world.Run(request));
        Assert.Equal((RaftKvError.Witness, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
        Assert.Contains("stores no data", refused.Message, StringComparison.Ordinal);
    }
}
