using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using RaftKv.Client;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd.Tests;

/// <summary>A caller of <c>Lock</c> or <c>Campaign</c> that loses its key while it waits. Source: docs/operating/etcd.md.</summary>
public sealed class WaiterTests
{
    public enum Loss
    {
        LeaseEnds,
        KeyIsDetached,
        KeyIsCreatedAgain,
    }

    [Theory]
    [InlineData(true, Loss.LeaseEnds)]
    [InlineData(true, Loss.KeyIsDetached)]
    [InlineData(true, Loss.KeyIsCreatedAgain)]
    [InlineData(false, Loss.KeyIsDetached)]
    [InlineData(false, Loss.KeyIsCreatedAgain)]
    public async Task A_waiter_that_has_lost_its_key_gets_an_error_and_only_the_next_one_succeeds(bool campaigns, Loss loss)
    {
        await using TestServer server = await TestServer.StartAsync();
        await using RaftKvClient store = new(new RaftKvClientOptions { EndPoints = server.Url, RequestTimeout = Until.WaitLimit });
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        ByteString name = ByteString.CopyFromUtf8("job");
        long[] leases = [await GrantAsync(), await GrantAsync(), await GrantAsync()];
        await await EnterAsync(leases[0]);
        Task second = await EnterAsync(leases[1]), third = await EnterAsync(leases[2]);

        if (loss == Loss.LeaseEnds)
            await store.Leases.RevokeAsync(leases[1]);
        else if (loss == Loss.KeyIsDetached)
            await store.PutAsync(KeyOf(leases[1]), "");
        else
            await store.DeleteAsync(KeyOf(leases[1]));
        if (loss == Loss.KeyIsCreatedAgain)
            await store.PutAsync(KeyOf(leases[1]), "", new PutOptions { Lease = leases[1] });
        await store.DeleteAsync(KeyOf(leases[0]));

        Assert.Equal("mutex: session is expired", (await Assert.ThrowsAsync<RpcException>(() => second)).Status.Detail);
        Assert.Equal(loss != Loss.LeaseEnds, await store.GetAsync(KeyOf(leases[1])) is not null);
        await third.WaitAsync(Until.WaitLimit, TimeProvider.System);

        static string KeyOf(long lease) => $"job/{lease:x}";

        async Task<long> GrantAsync() => (await store.Leases.GrantAsync(TimeSpan.FromDays(1))).Id;

        // Returns the call, once its key exists.
        async Task<Task> EnterAsync(long lease)
        {
            Task call = campaigns
                ? new Election.ElectionClient(channel).CampaignAsync(new() { Name = name, Lease = lease }).ResponseAsync
                : new Wire.Concurrency.Lock.LockClient(channel).LockAsync(new() { Name = name, Lease = lease }).ResponseAsync;
            await Until.True(async () => await store.GetAsync(KeyOf(lease)) is not null, "the caller has a key");
            return call;
        }
    }
}
