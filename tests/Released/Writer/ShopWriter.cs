using RaftKv.Objects;
using RaftKv.Transactions;

namespace RaftKv.Released;

/// <summary>Writes a store (shop) with migrated objects that have failure records, expiring keys, and the rows of Orleans.</summary>
internal static class ShopWriter
{
    public static async Task WriteAsync(string target)
    {
        // Not disposed: an orderly shutdown would replace the objects' commands with a snapshot.
        KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(Path.Combine(target, "shop")));
        Clear.IsBroken = true;
        foreach (string name in Layout.Objects)
        {
            using ReplicatedObject<Stock> stock = await Stock.OpenAsync(store, name);
            await stock.ExecuteAsync(new Sell(20));
            if (name == "with-snapshot")
                await stock.SnapshotAsync();
            await Stock.FailAsync(stock, new Sell(101));
            await Stock.FailAsync(stock, new Clear());
            await stock.ExecuteAsync(new Sell(1));
            await File.WriteAllTextAsync(Path.Combine(target, $"shop.{name}.txt"), await stock.QueryAsync(Stock.Describe));
        }

        using Silo silo = new(store);
        await silo.FillAsync();
        await File.WriteAllTextAsync(Path.Combine(target, "shop.orleans.txt"), await silo.DescribeAsync());

        // The first two keys share a lease.
        PutOptions day = new() { TimeToLive = TimeSpan.FromDays(1) };
        await store.PutAsync("sessions/ada", "a day", day);
        await store.TransactAsync(Transaction.When().Then(Operation.Put("sessions/bob", "a day", day)));
        await store.PutAsync("sessions/eve", "a minute", new PutOptions { TimeToLive = TimeSpan.FromMinutes(1) });
        await File.WriteAllTextAsync(Path.Combine(target, "shop.txt"), await Contents.DescribeWithLeasesAsync(store));
    }
}
