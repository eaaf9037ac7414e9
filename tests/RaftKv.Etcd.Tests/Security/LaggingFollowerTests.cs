using Grpc.Core;

namespace RaftKv.Etcd.Tests.Security;

/// <summary>A follower checks the permissions for a lease against keys that it had not applied when the request arrived.</summary>
public sealed class LaggingFollowerTests
{
    [Theory]
    [InlineData("renew", true)]
    [InlineData("renew", false)]
    [InlineData("put", true)]
    [InlineData("put", false)]
    [InlineData("revoke", true)]
    [InlineData("revoke", false)]
    [InlineData("list", true)]
    public async Task A_lease_is_denied_as_soon_as_another_member_has_attached_a_forbidden_key(string request, bool hasUsers)
    {
        ZonedCluster zones = new();
        if (hasUsers)
            SimulatedApi.EnableUsers(zones);
        long lease = zones.Wait(zones.Leader.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        SimulatedApi api = new(zones.Follower);
        Func<Task> renew = api.OpenKeepAlives(lease);
        zones.Wait(api.PutAsync(lease));
        zones.Wait(renew());

        zones.Wait(zones.Leader.PutAsync("secret/key", "", new PutOptions { Lease = lease }));
        Assert.Null(zones.Wait(zones.Follower.GetAsync("secret/key", new ReadOptions { Serializable = true })));
        Task call = request switch
        {
            "renew" => renew(),
            "put" => api.PutAsync(lease),
            "revoke" => api.RevokeAsync(lease),
            _ => api.ListLeasesAsync(),
        };
        zones.Cluster.Run(20 * ZonedCluster.TripMicros);

        // A stream that has failed may end on the thread pool.
        RpcException denial = await Assert.ThrowsAsync<RpcException>(() => call.WaitAsync(Until.WaitLimit));
        Assert.Equal(StatusCode.PermissionDenied, denial.StatusCode);
    }
}
