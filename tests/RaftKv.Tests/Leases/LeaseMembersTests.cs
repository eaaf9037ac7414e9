using RaftKv.Leases;
using RaftKv.Node;

namespace RaftKv.Tests.Leases;

/// <summary>Leases of three members: any of them takes every call, and whoever leads keeps the time.</summary>
public sealed class LeaseMembersTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Long]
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

    [Long]
    [Fact]
    public async Task Leases_expire_while_the_last_member_of_a_full_shutdown_drains()
    {
        await using Trio trio = await Trio.OpenAsync();
        // A voter that is still draining would take over the leadership.
        KeyValueStore draining = trio.Stores[(await trio.UntilLeaderAsync() + 1) % 3];
        await draining.Members.ChangeAsync(MembershipChange.Demote(draining.Status.NodeId), Cancel);
        await Task.WhenAll(trio.Stores.Select(static store => store.PrepareStopAsync(TimeSpan.FromHours(1))));
        long lease = (await draining.Leases.GrantAsync(TimeSpan.FromSeconds(1), cancellationToken: Cancel)).Id;

        Task closed = Task.WhenAll(trio.Stores.Where(store => store != draining).Select(static store => store.DisposeAsync().AsTask()));

        await Until.True(async () => !(await draining.Leases.ListAsync(Cancel)).Contains(lease), "the lease has expired");
        await Task.WhenAll(draining.DisposeAsync().AsTask(), closed);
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
