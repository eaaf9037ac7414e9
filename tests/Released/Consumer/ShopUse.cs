using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Leases;
using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>An application with a migrated object, expiring keys, a hybrid cache and the Orleans providers.</summary>
internal static class ShopUse
{
    public static async Task RunAsync(string directory)
    {
        HostApplicationBuilder builder = new(
            new HostApplicationBuilderSettings { ContentRootPath = Directory.CreateDirectory(directory).FullName, DisableDefaults = true });
        builder.AddRaftKv(options => (options.RequestTimeout, options.LeaseReads) = (TimeSpan.FromMinutes(1), true)).AddHybridCache();
        using IHost host = builder.Build();
        await host.StartAsync();
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();

        // First, because its ETags are revisions.
        using (Silo silo = new(store))
        {
            await silo.FillAsync();
            Console.Write(await silo.DescribeAsync());
        }

        using (ReplicatedObject<Stock> stock = await Stock.OpenAsync(store, "stock"))
        {
            await stock.ExecuteAsync(new Sell(20));
            Console.WriteLine($"stock: {await Stock.FailAsync(stock, new Sell(101))} {await stock.QueryAsync(Stock.Describe)}");
        }

        await store.PutAsync("session", "ada", new PutOptions { TimeToLive = TimeSpan.FromDays(1) });
        LeaseStatus lease = (await store.Leases.GetAsync((await store.GetAsync("session"))!.Lease))!;
        Console.WriteLine($"expiry: a day or more {lease.TimeToLive >= TimeSpan.FromDays(1)}");
        await store.RevokeLeaseAsync(lease.Id);
        Console.WriteLine($"expiry: revoked {await store.GetAsync("session") is null}");

        HybridCache cache = host.Services.GetRequiredService<HybridCache>();
        await cache.RemoveAsync("price");
        Console.WriteLine($"hybrid cache: {await cache.GetOrCreateAsync("price", _ => ValueTask.FromResult(7))}");
        await store.PrepareStopAsync(TimeSpan.Zero);
        await host.StopAsync();
    }
}
