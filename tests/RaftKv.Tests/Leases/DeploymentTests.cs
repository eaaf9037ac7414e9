using RaftKv.Leases;
using RaftKv.Testing;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Tests.Leases;

/// <summary>Keys and leases keep their time through restarts and leader changes. Months pass on a fake clock.</summary>
public sealed class DeploymentTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ManualTime _time = new() { Epoch = new DateTimeOffset(2031, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    [Theory, Long]
    [InlineData(30 * 24, 7 * 24)]
    [InlineData(24, 8)]
    [InlineData(30 * 24, 30 * 24)]
    public async Task A_key_and_a_lease_expire_on_time_however_often_a_sole_member_restarts(int hours, int hoursBetweenRestarts)
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(1, _time, OneMember.RequestTime);
        (TimeSpan life, TimeSpan between) = (TimeSpan.FromHours(hours), TimeSpan.FromHours(hoursBetweenRestarts));
        await PutBothAsync(cluster.Members[0], life);

        while (_time.Now + between < life)
        {
            _time.Advance(between);
            await cluster.RestartAsync(await cluster.WaitForLeaderAsync());
            await UntilServedAsync(cluster);
        }
        _time.Now = life - Second;
        Assert.Equal(2, await cluster.Members[0].CountAsync(KeyRange.All));

        _time.Now = life + Second;
        await UntilGoneAsync(cluster, "leased");
        _time.Now = (life * 1.01) + (3 * Second);
        await UntilGoneAsync(cluster, "expiring");
    }

    // Runs in virtual time, because a step of the clock does not count against a lease if a stall of the machine causes an election just then.
    [Theory]
    [InlineData(30 * 24, 7 * 24)]
    [InlineData(24, 8)]
    [InlineData(30 * 24, 30 * 24)]
    public void A_key_and_a_lease_expire_on_time_however_often_the_leader_restarts(int hours, int hoursBetweenRestarts) =>
        SimulatedMember.Run(3, _time, async member =>
        {
            (TimeSpan life, TimeSpan between) = (TimeSpan.FromHours(hours), TimeSpan.FromHours(hoursBetweenRestarts));
            KeyValueStore[] stores = [.. member.Stores];
            await PutBothAsync(stores[0], life);

            while (_time.Now + between < life)
            {
                _time.Advance(between);
                SimulatedNode leader = member.Cluster.Leader!;
                await stores[leader.Id.Value - 1].DisposeAsync();
                await member.SettleAsync();
                leader.Kill();
                stores[leader.Id.Value - 1] = member.Start(leader);
                foreach (KeyValueStore store in stores)
                    await store.Leases.GetAsync(1);
            }
            _time.Now = life - Second;
            await member.SettleAsync();
            Assert.Equal(2, await stores[0].CountAsync(KeyRange.All));

            _time.Now = life + Second;
            await member.UntilAsync(async () => await stores[0].GetAsync("leased") is null, "the lease expires");
            _time.Now = (life * 1.01) + (3 * Second);
            await member.UntilAsync(async () => await stores[0].GetAsync("expiring") is null, "the key expires");
        });

    [Fact, Long]
    public async Task A_key_of_fifty_seconds_expires_on_time_during_rolling_restarts_every_few_seconds()
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, _time);
        await cluster.Members[0].PutAsync("expiring", "", new PutOptions { TimeToLive = 50 * Second });

        for (int restart = 0; restart < 12; restart++)
        {
            _time.Advance(4 * Second);
            await cluster.RestartAsync(cluster.Members[restart % 3]);
            await UntilServedAsync(cluster);
        }
        Assert.NotNull(await cluster.Members[0].GetAsync("expiring"));

        _time.Now = 53.5 * Second;
        await UntilGoneAsync(cluster, "expiring");
    }

    [Theory]
    [InlineData("read")]
    [InlineData("serializable read")]
    [InlineData("transaction")]
    public async Task Downtime_counts_against_an_expiring_key_but_not_against_a_lease(string first)
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(1, _time, OneMember.RequestTime);
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        await PutBothAsync(leader, 5 * Second);
        _time.Advance(Second);
        await leader.Leases.GetAsync(1);
        await cluster.StopAsync(leader);
        await cluster.DisposeAsync();

        _time.Advance(12 * Second);
        foreach (KeyValueStore member in cluster.Members.ToArray())
            await cluster.RestartAsync(member);

        KeyValueStore store = cluster.Members[0];
        Transaction create = Transaction.When(Compare.Version("expiring").Equal(0)).Then(Operation.Put("other", ""));
        Assert.True(first == "transaction"
            ? (await store.TransactAsync(create)).Succeeded
            : await store.GetAsync("expiring", new ReadOptions { Serializable = first != "read" }) is null);
        Assert.Equal(4 * Second, (await store.Leases.GetAsync(1))!.Remaining);
    }

    // Runs in virtual time, because the remaining time is exact only if the member that stops first is still the leader.
    [Fact]
    public void Downtime_of_three_members_counts_against_an_expiring_key_but_not_against_a_lease() => SimulatedMember.Run(3, _time, async member =>
    {
        await PutBothAsync(member.Store, 5 * Second);
        _time.Advance(Second);
        await member.Store.Leases.GetAsync(1);
        foreach (KeyValueStore store in member.Stores.OrderBy(store => store != member.Store))
            await store.DisposeAsync();
        await member.SettleAsync();
        foreach (SimulatedNode node in member.Cluster.Nodes)
            node.Kill();

        _time.Advance(12 * Second);
        KeyValueStore[] restarted = [.. member.Cluster.Nodes.Select(member.Start)];

        Assert.Null(await restarted[0].GetAsync("expiring"));
        Assert.Equal(4 * Second, (await restarted[0].Leases.GetAsync(1))!.Remaining);
    });

    [Fact]
    public void A_transfer_of_leadership_does_not_extend_a_held_lease() => SimulatedMember.Run(3, _time, async member =>
    {
        KeyValueStore leader = member.Store;
        await leader.Leases.GrantAsync(100 * Second, 1);
        _time.Advance(30 * Second);

        await leader.TransferLeadershipAsync();

        await member.UntilAsync(async () => (await leader.Leases.GetAsync(1))!.Remaining == 70 * Second, "the next leader has the deadline");
    });

    [Fact]
    public void Time_without_quorum_does_not_count_against_a_lease_on_a_running_member() => SimulatedMember.Run(3, _time, async member =>
    {
        KeyValueStore leader = member.Store;
        await PutBothAsync(leader, 100 * Second);
        _time.Advance(60 * Second);
        await member.SettleAsync();
        foreach (KeyValueStore store in member.Stores)
            member.Cluster.Network.Isolate(store.Status.NodeId, member.Cluster.Nodes.Select(static node => node.Id));
        await member.UntilAsync(() => member.Stores.All(static store => store.Leader is null), "no member knows a leader");

        _time.Advance(TimeSpan.FromHours(1));
        member.Cluster.Heal();

        await member.UntilAsync(() => member.Stores.All(static store => store.Leader is not null), "all members know a leader");
        await member.UntilAsync(async () => await leader.GetAsync("expiring") is null, "the key expires");
        Assert.Equal(40 * Second, (await leader.Leases.GetAsync(1))!.Remaining);
    });

    [Fact]
    public void Logging_the_clock_creates_no_revision_and_stops_when_there_are_no_leases() => SimulatedMember.Run(1, _time, async member =>
    {
        KeyValueStore store = member.Store;
        await store.Leases.GrantAsync(TimeSpan.FromDays(1), 1);
        (long revision, long granted) = (store.Status.Revision, store.Status.Applied.Value);

        _time.Advance(TimeSpan.FromHours(1));
        await member.UntilAsync(() => store.Status.Applied.Value > granted, "the clock is logged");
        await store.Leases.RevokeAsync(1);
        long? before = await store.Records.ChangeAsync([new() { Name = "mark" }]);
        _time.Advance(TimeSpan.FromDays(2));
        await member.SettleAsync();

        Assert.Equal(before + 1, await store.Records.ChangeAsync([new() { Name = "mark" }]));
        await member.SettleAsync();
        Assert.Equal(revision, store.Status.Revision);
    });

    private static async Task PutBothAsync(KeyValueStore store, TimeSpan life)
    {
        await store.PutAsync("expiring", "", new PutOptions { TimeToLive = life });
        await store.Leases.GrantAsync(life, 1);
        await store.PutAsync("leased", "", new PutOptions { Lease = 1 });
    }

    private static async Task UntilServedAsync(MemoryCluster cluster)
    {
        await cluster.WaitForLeaderAsync();
        foreach (KeyValueStore member in cluster.Members)
            await member.Leases.GetAsync(1);
    }

    private static Task UntilGoneAsync(MemoryCluster cluster, string key) =>
        Until.True(async () => await cluster.Members[0].GetAsync(key) is null, $"{key} expires");
}
