using RaftKv.Leases;

namespace RaftKv.Released.Behavior;

internal static class LeaseScenarios
{
    public static async Task LeasesAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        (IKeyValueStore store, ILeases leases) = (test.Store, test.Store.Leases);
        await see.CallAsync("grant", () => leases.GrantAsync(TimeSpan.FromSeconds(60), id: 7));
        await see.CallAsync("grant a taken ID", () => leases.GrantAsync(TimeSpan.FromSeconds(60), id: 7));
        await see.CallAsync("grant a fraction of a second", () => leases.GrantAsync(TimeSpan.FromSeconds(90.5), id: 3));
        await store.PutAsync("b", "1", new PutOptions { Lease = 7 });
        await store.PutAsync("a", "1", new PutOptions { Lease = 7 });
        await store.PutAsync("c", "1", new PutOptions { Lease = 7 });
        await store.PutAsync("a", "2", new PutOptions { KeepsLease = true });
        await store.PutAsync("c", "2");
        await see.CallAsync("get", () => leases.GetAsync(7, withKeys: true));
        await see.CallAsync("list", () => leases.ListAsync());
        await see.CallAsync("keep alive", () => leases.KeepAliveAsync(7));
        await see.CallAsync("revoke", () => leases.RevokeAsync(7));
        await see.CallAsync("keys after the revocation", () => store.RangeAsync(KeyRange.All));
        await see.CallAsync("get a missing lease", () => leases.GetAsync(7));
        await see.CallAsync("keep a missing lease alive", () => leases.KeepAliveAsync(7));
        await see.CallAsync("revoke a missing lease", () => leases.RevokeAsync(7));
        await see.CallAsync("put with a missing lease", () => store.PutAsync("a", "1", new PutOptions { Lease = 7 }));
    }

    public static async Task ExpiryAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        IKeyValueStore store = test.Store;
        PutOptions expiring = new() { TimeToLive = TimeSpan.FromSeconds(60) };
        await store.PutAsync("leased", "1", new PutOptions { Lease = (await store.Leases.GrantAsync(TimeSpan.FromSeconds(60), id: 1)).Id });
        await store.PutAsync("renewed", "1", new PutOptions { Lease = (await store.Leases.GrantAsync(TimeSpan.FromSeconds(60), id: 2)).Id });
        await see.CallAsync("put with a time to live", () => store.PutAsync("expiring", "1", expiring));
        await store.TransactAsync(Transaction.Always(Operation.Put("counter", "1", expiring), Operation.Put("overwritten", "1", expiring)));
        await store.Counters.AddAsync("counter");
        await store.PutAsync("overwritten", "2");

        test.Clock.Advance(TimeSpan.FromSeconds(50));
        await see.CallAsync("keys after 50 s", KeysAsync);
        await see.CallAsync("lease after 50 s", () => store.Leases.GetAsync(1));
        await store.Leases.KeepAliveAsync(2);
        test.Clock.Advance(TimeSpan.FromSeconds(20));
        await see.CallAsync("keys after 70 s", KeysAsync);
        await see.CallAsync("keep an expired lease alive", () => store.Leases.KeepAliveAsync(1));

        async ValueTask<IEnumerable<string>> KeysAsync() => (await store.RangeAsync(KeyRange.All)).Items.Select(pair => pair.KeyText);
    }
}
