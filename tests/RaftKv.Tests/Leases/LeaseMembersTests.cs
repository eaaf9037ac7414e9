using RaftKv.Leases;
using RaftKv.Node.Tests.Support;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Leases;

/// <summary>Leases of three members over real sockets: any of them takes every call, and whoever leads keeps the time.</summary>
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
    public async Task A_lease_that_is_not_renewed_expires_under_the_next_leader()
    {
        await using Trio trio = await Trio.OpenAsync();
        int leader = await trio.UntilLeaderAsync();
        await trio.Stores[leader].Leases.GrantAsync(TimeSpan.FromSeconds(1), 5, Cancel);
        await trio.Stores[leader].PutAsync("k", "v", new PutOptions { Lease = 5 }, Cancel);

        await trio.MoveLeaderAsync();

        await Until.True(
            async () => await trio.Stores[leader].GetAsync("k", cancellationToken: Cancel) is null, "the key ends with its lease");
        Assert.Empty(await trio.Stores[leader].Leases.ListAsync(Cancel));
    }
}
