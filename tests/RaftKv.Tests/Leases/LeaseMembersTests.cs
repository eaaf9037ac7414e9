using RaftKv.Leases;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>Leases of three members: any of them takes every call, and whoever leads keeps the time.</summary>
public sealed class LeaseMembersTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_lease_is_kept_alive_through_any_member_and_outlives_a_change_of_leader()
    {
        await using Trio trio = await Trio.OpenAsync();
        int leader = await trio.UntilLeaderAsync();
        KeyValueStore follower = trio.Stores[(leader + 1) % 3];
        TimeSpan time = TimeSpan.FromMinutes(5);

        await follower.Leases.GrantAsync(time, 5, Cancel);
        await follower.PutAsync("k", "v", new PutOptions { Lease = 5 }, Cancel);
        foreach (KeyValueStore store in trio.Stores)
            Assert.Equal(time, (await store.Leases.KeepAliveAsync(5, Cancel)).TimeToLive);
        await trio.MoveLeaderAsync();

        foreach (KeyValueStore store in trio.Stores)
        {
            Assert.Equal(time, (await store.Leases.KeepAliveAsync(5, Cancel)).TimeToLive);
            LeaseStatus? status = await store.Leases.GetAsync(5, withKeys: true, Cancel);
            Assert.Equal("k"u8.ToArray(), Assert.Single(status!.Keys).ToArray());
            RaftKvException unknown = await Assert.ThrowsAsync<RaftKvException>(() => store.Leases.KeepAliveAsync(6, Cancel).AsTask());
            Assert.Equal(RaftKvError.LeaseNotFound, unknown.Error);
        }
    }

    [Fact]
    public void A_lease_that_is_not_renewed_expires_under_the_next_leader() => SimulatedMember.Run(3, leaseTime: null, async member =>
    {
        await member.Store.Leases.GrantAsync(TimeSpan.FromSeconds(1), 5, Cancel);
        await member.Store.PutAsync("k", "v", new PutOptions { Lease = 5 }, Cancel);

        Assert.NotEqual(member.Store.Status.NodeId, await member.Store.TransferLeadershipAsync());
        Assert.NotNull(await member.Store.GetAsync("k", cancellationToken: Cancel));

        await member.UntilAsync(
            async () => await member.Store.GetAsync("k", cancellationToken: Cancel) is null, "the key ends with its lease");
        Assert.Empty(await member.Store.Leases.ListAsync(Cancel));
    });
}
