using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.LiveSettings;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>The bytes that a call allocates beside many keys or followers. The whole process counts, so these tests run alone.</summary>
[Long]
[Collection(nameof(LargePrefixCostTests))]
[CollectionDefinition(nameof(LargePrefixCostTests), DisableParallelization = true)]
public sealed partial class LargePrefixCostTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_count_in_a_transaction_without_writes_costs_the_same_for_a_large_range()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await FillAsync(store, "small/", 1000);
        await FillAsync(store, "large/", 100_000);

        double small = await BytesEachAsync(3, () => CountAsync("small/", 1000));
        double large = await BytesEachAsync(3, () => CountAsync("large/", 100_000));

        AssertAtMost(5, large / small);

        async Task CountAsync(string prefix, long expected) =>
            Assert.Equal(expected, await store.TransactAsync(async transaction => await transaction.CountAsync(KeyRange.Prefix(prefix))));
    }

    [Fact]
    public async Task A_range_in_a_transaction_costs_little_more_than_a_plain_one()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await FillAsync(store, "range/", 2000);
        KeyRange range = KeyRange.Prefix("range/");

        double plain = await BytesEachAsync(5, async () => await store.RangeAsync(range));
        double inside = await BytesEachAsync(5, async () => await store.TransactAsync(async transaction => await transaction.RangeAsync(range)));

        AssertAtMost(1.35, inside / plain);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Idle_views_and_mirrors_add_nothing_to_a_put_elsewhere(bool isMirror)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        List<IAsyncDisposable> copies = [await OpenAsync(0)];
        double besideOne = await BytesEachAsync(200, PutAsync);
        while (copies.Count < 100)
            copies.Add(await OpenAsync(copies.Count));

        double besideMany = await BytesEachAsync(200, PutAsync);

        foreach (IAsyncDisposable copy in copies)
            await copy.DisposeAsync();
        AssertAtMost(2, besideMany / besideOne);

        async Task PutAsync() => await store.PutAsync("elsewhere", "1");

        async Task<IAsyncDisposable> OpenAsync(int index) => isMirror
            ? await Mirror.OpenAsync(store, KeyRange.Prefix($"idle/{index}/"))
            : await store.OpenViewAsync($"idle/{index}/", CostJson.Default.Int32);
    }

    [Theory, InlineData('x', 4), InlineData('x', 100), InlineData('é', 300)]
    public async Task A_change_of_one_live_setting_costs_little_for_each_other_setting(char letter, int valueLength)
    {
        const int Count = 10_000;
        string other = new(letter, valueLength);
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await Task.WhenAll(Enumerable.Range(0, Count).Select(index => store.PutAsync($"settings/Flags/flag{index:D5}", other).AsTask()));
        await using SettingsReplica replica = await SettingsReplica.StartAsync(
            store, static builder => builder.Services.Configure<PoolOptions>(builder.Configuration.GetSection("Pool")));
        int max = 0;

        double bytes = await BytesEachAsync(3, async () =>
        {
            string value = $"{++max}";
            await store.PutAsync("settings/Pool/Max", value);
            await Until.True(() => replica.Configuration["Pool:Max"] == value, "the setting is there");
        });

        AssertAtMost(400, bytes / Count);
    }

    [Fact]
    public async Task An_instance_that_joins_a_registry_costs_an_observer_little_for_each_other_instance()
    {
        const int Count = 2000;
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await Task.WhenAll(Enumerable.Range(0, Count).Select(_ => JoinAsync()));
        await using IAsyncEnumerator<IReadOnlyList<ServiceInstance>> lists = store.Services.ObserveAsync("api").GetAsyncEnumerator();
        await lists.MoveNextAsync();
        int expected = Count;

        double bytes = await BytesEachAsync(5, async () =>
        {
            await JoinAsync();
            await lists.MoveNextAsync();
            Assert.Equal(++expected, lists.Current.Count);
        });

        AssertAtMost(80, bytes / Count);

        // An instance's key, without the renewals that would add to the count.
        async Task JoinAsync()
        {
            long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
            await store.PutAsync($"api/{lease:x}", "10.0.0.1:5000", new PutOptions { Lease = lease });
        }
    }

    private static async Task FillAsync(KeyValueStore store, string prefix, int count) => await Task.WhenAll(Enumerable.Range(0, count).Chunk(125)
        .Select(chunk => store.TransactAsync(Transaction.Always([.. chunk.Select(index => Operation.Put($"{prefix}{index:D6}", "1"))])).AsTask()));

    // The median round, because the first one fills caches, and the store's background work can fall into any.
    private async Task<double> BytesEachAsync(int calls, Func<Task> call)
    {
        double[] rounds = new double[5];
        for (int round = 0; round < rounds.Length; round++)
        {
            long before = GC.GetTotalAllocatedBytes(precise: true);
            for (int index = 0; index < calls; index++)
                await call();
            rounds[round] = (GC.GetTotalAllocatedBytes(precise: true) - before) / (double)calls;
        }
        double median = rounds.Order().ElementAt(rounds.Length / 2);
        output.WriteLine($"{median:F0} bytes for each call");
        return median;
    }

    private void AssertAtMost(double limit, double actual)
    {
        output.WriteLine($"{actual:F2}, of at most {limit}");
        Assert.InRange(actual, 0, limit);
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class CostJson : JsonSerializerContext;
}
