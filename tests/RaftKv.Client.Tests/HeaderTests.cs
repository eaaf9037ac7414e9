using Grpc.Net.Client;
using RaftKv.Client.Tests.Support;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Client.Tests;

/// <summary>The header of a response has the revision of its own command, whatever others write meanwhile.</summary>
public sealed class HeaderTests(Homes homes)
{
    private const int Rounds = 50;

    [Long]
    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task A_lease_revocation_returns_the_revision_that_deleted_its_keys(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        using GrpcChannel channel = GrpcChannel.ForAddress(await homes.AddressAsync(home));
        for (int round = 0; round < Rounds; round++)
        {
            long lease = (await store.Leases.GrantAsync(TimeSpan.FromMinutes(10))).Id;
            long put = (await store.PutAsync("header/leased", "", new PutOptions { Lease = lease })).Revision;

            LeaseRevokeResponse revoked = await BesideWritersAsync(
                store, new Lease.LeaseClient(channel).LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }).ResponseAsync);

            WatchBatch deleted = await store.WatchAsync(KeyRange.Single("header/leased"), new WatchOptions { FromRevision = put + 1 }).FirstAsync();
            Assert.Equal(deleted.Events[0].Revision, revoked.Header.Revision);
        }
    }

    [Fact]
    public async Task The_header_of_a_hash_response_has_the_revision_that_was_hashed()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Server);
        using GrpcChannel channel = GrpcChannel.ForAddress(await homes.AddressAsync(Home.Server));
        for (int round = 0; round < Rounds; round++)
        {
            HashKVResponse hashed =
                await BesideWritersAsync(store, new Maintenance.MaintenanceClient(channel).HashKVAsync(new HashKVRequest()).ResponseAsync);

            Assert.Equal(hashed.HashRevision, hashed.Header.Revision);
        }
    }

    private static async Task<T> BesideWritersAsync<T>(IKeyValueStore store, Task<T> call)
    {
        await Task.WhenAll(Enumerable.Range(0, 8).Select(async writer =>
        {
            while (!call.IsCompleted)
                await store.PutAsync($"header/{writer}", "");
        }));
        return await call;
    }
}
