using RaftKv.Client.Tests.Support;

namespace RaftKv.Client.Tests;

/// <summary>Counters with a time to live, wherever the store is.</summary>
public sealed class CounterExpiryTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Only_the_addition_that_creates_a_counter_gives_it_a_time_to_live(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        await store.Counters.AddAsync("expiry/permanent", 1, default);

        await store.Counters.AddAsync("expiry/permanent", 1, Homes.LeaseTime);
        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => store.Counters.AddAsync("expiry/new", 1, Homes.LeaseTime).AsTask()));
        await store.Counters.AddAsync("expiry/new");

        Assert.Equal(12, await store.Counters.AddAsync("expiry/new", 1, 10 * Homes.LeaseTime));
        TimeSpan remaining = (await store.Leases.GetAsync((await store.GetAsync("expiry/new"))!.Lease))!.Remaining;
        Assert.InRange(remaining, 0.9 * Homes.LeaseTime, 1.1 * Homes.LeaseTime);
        Assert.Equal(0, (await store.GetAsync("expiry/permanent"))!.Lease);
        InvalidRequestException refused =
            await Assert.ThrowsAsync<InvalidRequestException>(async () => await store.Counters.AddAsync("expiry/new", 1, TimeSpan.Zero));
        Assert.Equal(RequestError.TimeToLiveOutOfRange, refused.Error);
    }
}
