using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Leases;

/// <summary>Keys expire on time through quorum loss, pauses and changes of the voters.</summary>
public sealed class OutageTests
{
    private const long Second = 1_000_000;
    private const long Hour = 3600 * Second;

    private readonly StoreWorld _world = new(seed: 1, format: MachineFormat.Newest);

    private SimulatedCluster Cluster => _world.Cluster;

    [Theory]
    [InlineData("leader")]
    [InlineData("follower")]
    [InlineData("learner")]
    public void A_key_that_expired_during_quorum_loss_is_neither_read_nor_redeemed_on_the_survivor(string role)
    {
        SimulatedNode survivor = role == "leader" ? Cluster.Leader! : Followers()[0];
        if (role == "learner")
            Change(MembershipChange.Demote(survivor.Id));
        KeyValueStore store = PutToken(survivor, seconds: 3);
        List<SimulatedNode> others = [.. Cluster.Nodes.Where(node => node != survivor)];
        others.ForEach(static node => node.Crash());
        Cluster.Run(12 * Second);

        others.ForEach(Start);

        AssertExpired(store);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_key_that_expired_while_all_members_were_paused_is_neither_read_nor_redeemed(bool queriesLeader)
    {
        KeyValueStore store = PutToken(queriesLeader ? Cluster.Leader! : Followers()[0], seconds: 3);
        List<SimulatedNode> all = [.. Cluster.Nodes];
        all.ForEach(static node => node.Pause());
        Cluster.Run(12 * Second);

        all.ForEach(static node => node.Resume());

        AssertExpired(store);
    }

    [Fact]
    public void A_read_after_a_failover_does_not_wait_for_the_clock_of_the_failed_leader()
    {
        SimulatedNode leader = Cluster.Leader!;
        KeyValueStore store = PutToken(Followers()[0], seconds: 3600);
        leader.Kill();
        _world.NextLeader(leader);
        double elected = _world.Seconds;

        Assert.NotNull(_world.Run(store.GetAsync("token")));

        Assert.InRange(_world.Seconds - elected, 0, 0.1);
    }

    [Fact]
    public void A_key_keeps_its_time_when_voters_with_slow_clocks_are_replaced_by_voters_with_correct_clocks()
    {
        foreach (SimulatedNode node in Cluster.Nodes)
            node.Conditions.WallClockAheadMicros = -2 * Hour;
        PutToken(Cluster.Leader!, seconds: 3600);
        Transfer();

        foreach (SimulatedNode old in Followers())
        {
            SimulatedNode added = Cluster.AddNode();
            Start(added);
            Change(MembershipChange.Replace(old.Id, added.Id, SimulatedCluster.AddressOf(added.Id)));
        }
        Transfer();

        Assert.NotNull(_world.Run(_world.Store(Cluster.Leader!).GetAsync("token")));
    }

    [Fact]
    public void A_clock_that_was_outvoted_does_not_count_when_the_other_voters_are_removed()
    {
        PutToken(Cluster.Leader!, seconds: 3600);
        List<SimulatedNode> all = [.. Cluster.Nodes];
        all.ForEach(static node => node.Crash());
        all.ForEach(Start);
        Cluster.RunUntil(() => Cluster.Leader is not null);
        Cluster.Leader!.Conditions.WallClockAheadMicros = 2 * Hour;
        Cluster.Run(Second);

        foreach (SimulatedNode node in Followers())
            Change(MembershipChange.Remove(node.Id));

        Assert.NotNull(_world.Run(_world.Store(Cluster.Leader!).GetAsync("token")));
    }

    [Fact]
    public void Clocks_that_are_corrected_shortly_before_a_leader_change_do_not_count_as_downtime()
    {
        PutToken(Cluster.Leader!, seconds: 3600);
        foreach (SimulatedNode node in Cluster.Nodes)
            node.Conditions.WallClockAheadMicros = 2 * Hour;
        Cluster.Run(Second);

        Transfer();

        Assert.NotNull(_world.Run(_world.Store(Cluster.Leader!).GetAsync("token")));
    }

    private SimulatedNode[] Followers() => [.. Cluster.Nodes.Where(node => node != Cluster.Leader)];

    private KeyValueStore PutToken(SimulatedNode node, int seconds)
    {
        KeyValueStore store = _world.Store(node);
        _world.Run(store.PutAsync("token", "", new PutOptions { TimeToLive = TimeSpan.FromSeconds(seconds) }));
        Assert.NotNull(_world.Run(store.GetAsync("token")));
        Cluster.Run(Second / 2);
        return store;
    }

    private void AssertExpired(KeyValueStore store)
    {
        ValueTask<KeyValue?> read = new(store.GetAsync("token").AsTask());
        Transaction redeem = Transaction.When(Compare.Version("token").Greater(0)).Then(Operation.Put("redeemed", ""));
        Assert.False(_world.Run(store.TransactAsync(redeem)).Succeeded);
        Assert.Null(_world.Run(read));
    }

    private void Start(SimulatedNode node)
    {
        node.Start();
        _world.Store(node);
    }

    private void Transfer()
    {
        SimulatedNode leader = Cluster.Leader!;
        leader.TransferLeadership();
        _world.NextLeader(leader);
        Cluster.Run(Second);
    }

    private void Change(MembershipChange change)
    {
        SimulatedMembership request = Cluster.Leader!.Change(change);
        Cluster.RunUntil(() => request.IsOver);
        Assert.Null(request.Failure);
        Cluster.Run(Second);
    }
}
