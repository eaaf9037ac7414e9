using System.Diagnostics;
using System.Globalization;
using RaftKv.Client;

namespace RaftKv.Load.Client;

/// <summary>Optimistic transactions that meet at few keys, and how soon a test has a store.</summary>
internal sealed class Transfers : IMeasurement
{
    private const int Tasks = 30;
    private const int TransfersEach = 20;
    private const int Opens = 21;

    public string Name => "transfers";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        using ServerCluster server = await ServerCluster.StartAsync(options.Server, directory, new ClusterSetup { Members = 1 });
        string address = server.Leader.Address;
        await using KeyValueStore alone = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { Storage = new MemoryDirectory() });
        await using RaftKvClient first = new(address), second = new(address), third = new(address);
        return
        [
            await TransferAsync("embedded, 2 accounts", 2, [alone]),
            await TransferAsync("embedded, 10 accounts", 10, [alone]),
            await TransferAsync("3 clients, 2 accounts", 2, [first, second, third]),
            await TransferAsync("3 clients, 10 accounts", 10, [first, second, third]),
            await OpenAsync(),
        ];
    }

    private static async Task<Figure> TransferAsync(string what, int accounts, IKeyValueStore[] stores)
    {
        int attempts = 0;
        await Task.WhenAll(Enumerable.Range(0, Tasks).Select(async task =>
        {
            for (int i = 0; i < TransfersEach; i++)
            {
                int from = (task * 7 + i * 3) % accounts;
                int to = (from + 1 + (task + i) % (accounts - 1)) % accounts;
                await stores[task % stores.Length].TransactAsync(async bank =>
                {
                    Interlocked.Increment(ref attempts);
                    bank.Put($"bank/{from}", Add(await bank.GetAsync($"bank/{from}"), -5));
                    bank.Put($"bank/{to}", Add(await bank.GetAsync($"bank/{to}"), 5));
                });
            }
        }));
        return Figure.Below($"{Tasks * TransfersEach} transfers by {Tasks} tasks, {what}", attempts, 3 * Tasks * TransfersEach, "attempts");
    }

    private static string Add(string? balance, int amount) =>
        (long.Parse(balance ?? "0", CultureInfo.InvariantCulture) + amount).ToString(CultureInfo.InvariantCulture);

    private static async Task<Figure> OpenAsync()
    {
        List<double> millis = [];
        for (int i = 0; i < Opens; i++)
        {
            long start = Stopwatch.GetTimestamp();
            await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { Storage = new MemoryDirectory() });
            await store.PutAsync("k", "v");
            millis.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }
        return Figure.Below($"a store in memory, until its first put; the median of {Opens}", millis.Order().ElementAt(Opens / 2), 20, "ms");
    }
}
