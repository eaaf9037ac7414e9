using RaftKv.Commands;
using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing;

namespace RaftKv.Tests.Leases;

/// <summary>The leases of expiring keys follow the live keys.</summary>
public sealed class UnusedLeaseTests
{
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(70);
    private static readonly PutOptions Month = new() { TimeToLive = TimeSpan.FromDays(30) };

    private readonly ManualTime _time = new() { Epoch = new DateTimeOffset(2031, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_key_rewritten_with_random_TTLs_keeps_one_lease_until_it_is_deleted(int members) =>
        SimulatedMember.Run(members, _time, async member =>
        {
            KeyValueStore store = member.Store;
            long own = (await store.Leases.GrantAsync(TimeSpan.FromDays(1))).Id;
            Random random = new(1);
            await Task.WhenAll(Enumerable.Range(0, 300).Select(
                _ => store.PutAsync("k", "", new PutOptions { TimeToLive = TimeSpan.FromHours(random.Next(1, 720)) }).AsTask()));
            long revision = store.Status.Revision;

            await UntilLeasesAsync(member, own, (await store.GetAsync("k"))!.Lease);
            await member.SettleAsync();
            Assert.Equal(revision, store.Status.Revision);

            await store.DeleteAsync("k");
            await UntilLeasesAsync(member, own);
        });

    [Theory, Long]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_key_whose_TTL_is_extended_for_months_keeps_one_lease_across_restarts(int members)
    {
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(members, _time);
        for (int day = 1; day <= 90; day++)
        {
            await (await cluster.WaitForLeaderAsync()).PutAsync("k", "", Month);
            if (day % 30 == 0)
                await cluster.RestartAsync(await cluster.WaitForLeaderAsync());
            else
                _time.Advance(TimeSpan.FromDays(1));
        }

        KeyValueStore store = await cluster.WaitForLeaderAsync();
        KeyValue pair = (await store.GetAsync("k"))!;
        await UntilLeasesAsync(store, pair.Lease);
        Assert.Equal(90, pair.Version);
    }

    [Fact]
    public void A_writer_whose_unused_lease_was_removed_gets_a_new_one() => SimulatedMember.Run(1, _time, async member =>
    {
        KeyValueStore store = member.Store;
        await store.PutAsync("k", "", Month);
        await store.PutAsync("k", "permanent");
        await UntilLeasesAsync(member);

        await store.PutAsync("k", "", Month);

        LeaseStatus lease = (await store.Leases.GetAsync((await store.GetAsync("k"))!.Lease))!;
        Assert.InRange(lease.Remaining, Month.TimeToLive!.Value, TimeSpan.FromDays(31));
    });

    [Fact]
    public void An_unused_lease_survives_if_a_key_is_attached_before_its_removal_is_applied()
    {
        using MvccStore store = MvccStore.Open(new MemoryDirectory(), new MvccOptions());
        using MvccWriteTransaction batch = store.BeginWrite();
        StoredLeaseTable leases = new(batch);
        long[] ids = [TtlLeaseIdRange.MapIntoRange(1), TtlLeaseIdRange.MapIntoRange(2)];
        Assert.All(ids, id => Assert.True(leases.TryGrant(id, timeToLiveMillis: 1000, grantLogIndex: 1)));
        batch.Put("k"u8, "v"u8, ids[0]);

        leases.ApplyRemainingTimes(
            new RecordLeaseTimesCommand(1, [.. ids.Select(static id => new LeaseRemainingTime(id, 1, LeaseRemainingTime.UnusedLeaseMarker))]),
            logIndex: 2);

        Assert.Equal([true, false], ids.Select(leases.Exists));
        Assert.NotNull(batch.Get("k"u8));
    }

    private Task UntilLeasesAsync(SimulatedMember member, params long[] expected)
    {
        _time.Advance(Idle);
        return member.UntilAsync(
            async () => (await member.Store.Leases.ListAsync()).Order().SequenceEqual(expected.Order()), "the unused leases are removed");
    }

    private async Task UntilLeasesAsync(KeyValueStore store, params long[] expected)
    {
        // The response shows that the leader has loaded its leases, so it counts the time that follows.
        await store.Leases.GetAsync(1);
        _time.Advance(Idle);
        await Until.True(async () => (await store.Leases.ListAsync()).Order().SequenceEqual(expected.Order()), "the unused leases are removed");
    }
}
