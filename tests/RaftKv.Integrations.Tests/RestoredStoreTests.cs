using System.Net;
using System.Text.Json.Serialization;
using RaftKv.Coordination;
using RaftKv.Integrations.Tests.Support;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Integrations.Tests;

/// <summary>A restored store does not act on the service instances, leaders and object replicas of the original.</summary>
[Long]
public sealed partial class RestoredStoreTests
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_instances_and_leaders_that_renew_their_lease_in_the_restored_store_are_reported(bool isRemote)
    {
        await using TestStore test = await TestStore.StartAsync(isRemote);
        await AddHolderAsync(test.Member, "billing", "original", TimeToLive);
        await AddHolderAsync(test.Member, "primary", "original", TimeToLive);
        long surviving = await AddHolderAsync(test.Member, "billing", "survivor", TimeSpan.FromHours(1));
        await test.ReplaceAsync(await test.CopyAsync());

        Task<IReadOnlyList<ServiceInstance>> instances = test.Store.Services.ListAsync("billing").AsTask();
        Assert.Null(await test.Store.Elections.GetLeaderAsync("primary"));
        await Until.True(async () => await test.Member.Leases.KeepAliveAsync(surviving) is not null && instances.IsCompleted, "the list is known");

        Assert.Equal("survivor", Assert.Single(await instances).ValueText);
    }

    [Fact]
    public async Task A_replica_of_the_original_with_an_older_build_does_not_block_commands()
    {
        await using TestStore original = await TestStore.StartAsync();
        using ReplicatedObject<Tally> older = original.Member.OpenObject<Tally, OlderJson>("tally");
        await older.ExecuteAsync(new Add());
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(2);
        string members = string.Join(',', addresses.Select((address, index) => $"{index + 1}={address}"));
        KeyValueStoreOptions[] options =
        [
            .. Enumerable.Range(1, 2).Select(id => new KeyValueStoreOptions
            {
                Storage = new MemoryDirectory(), NodeId = new NodeId(id), Members = MemberEndPoint.ParseMembers(members),
                Listen = addresses[id - 1], RequestTimeout = Until.WaitLimit,
            }),
        ];
        foreach (KeyValueStoreOptions member in options)
            await original.RestoreAsync(member);
        KeyValueStore[] stores = await Task.WhenAll(options.Select(member => KeyValueStore.OpenAsync(member)));
        await using KeyValueStore first = stores[0], second = stores[1];

        using ReplicatedObject<Tally> newer = second.OpenObject<Tally, NewerJson>("tally");
        await newer.ExecuteAsync(new AddTen());

        Assert.Equal(11, await newer.QueryAsync(tally => tally.Count));
    }

    // The key of a holder whose lease only the test renews.
    private static async Task<long> AddHolderAsync(KeyValueStore store, string name, string value, TimeSpan timeToLive)
    {
        long lease = (await store.Leases.GrantAsync(timeToLive)).Id;
        await store.PutAsync($"{name}/{lease:x}", value, new PutOptions { Lease = lease });
        return lease;
    }

    internal sealed class Tally
    {
        public int Count { get; set; }
    }

    internal sealed record Add : ICommand<Tally>
    {
        public void Apply(Tally state) => state.Count++;
    }

    internal sealed record AddTen : ICommand<Tally>
    {
        public void Apply(Tally state) => state.Count += 10;
    }

    [JsonSerializable(typeof(Tally)), JsonSerializable(typeof(Add))]
    internal sealed partial class OlderJson : JsonSerializerContext;

    [JsonSerializable(typeof(Tally)), JsonSerializable(typeof(Add)), JsonSerializable(typeof(AddTen))]
    internal sealed partial class NewerJson : JsonSerializerContext;
}
