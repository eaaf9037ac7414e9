namespace RaftKv.Etcd.Tests.Security;

/// <summary>How many round trips between members the server needs for a user other than root, in virtual time.</summary>
public sealed class PermissionRoundTripTests
{
    private readonly ZonedCluster _zones = new();

    public PermissionRoundTripTests() => SimulatedApi.EnableUsers(_zones);

    [Fact]
    public void A_put_with_a_lease_takes_the_documented_round_trips()
    {
        long lease = Grant();
        _zones.AssertDocumented("Server with users: write with a lease", store =>
        {
            SimulatedApi api = new(store);
            return () => api.PutAsync(lease);
        });
    }

    [Fact]
    public void A_renewal_takes_the_documented_round_trips() =>
        _zones.AssertDocumented("Server with users: renew a lease", store => new SimulatedApi(store).OpenKeepAlives(Grant()));

    [Fact]
    public void Listing_many_leases_takes_the_documented_round_trips()
    {
        for (int i = 0; i < 10; i++)
            Grant();
        _zones.AssertDocumented("Server with users: list leases", static store => new SimulatedApi(store).ListLeasesAsync);
    }

    private long Grant() => _zones.Wait(_zones.Leader.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
}
