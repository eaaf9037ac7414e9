using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Storage.Local;

namespace RaftKv.Released;

/// <summary>An application with typed ranges, a view, completion functions, calls that take only a token, and a local store.</summary>
internal static class TenantUse
{
    public static async Task RunAsync(string directory)
    {
        HostApplicationBuilder builder = new(
            new HostApplicationBuilderSettings { ContentRootPath = Directory.CreateDirectory(directory).FullName, DisableDefaults = true });
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1))
            .UseWorkPrefix("tenants/").AddView("seats/", BillingJson.Default.Int32);
        using (IHost host = builder.Build())
        {
            await host.StartAsync();
            await CountSeatsAsync(host.Services.GetRequiredService<KeyValueStore>(), host.Services.GetRequiredService<PrefixView<int>>(), default);
            await host.StopAsync();
        }

        UseLocalStore(Path.Combine(directory, "local"));
    }

    private static async Task CountSeatsAsync(KeyValueStore store, PrefixView<int> view, CancellationToken token)
    {
        await store.PutAsync("seats/ada", 3, BillingJson.Default.Int32, token);
        long revision = (await store.PutAsync("seats/bob", "5", token)).Revision;
        RangeResult<int> page = await store.RangeAsync(KeyRange.Prefix("seats/").After("seats/ada"), BillingJson.Default.Int32, token);
        Console.WriteLine($"typed page: {page.Items.Single().Key} has {page.Items[0].Value}, more {page.More}");
        Console.WriteLine($"view: {(await view.WaitAsync(revision, token)).Items.Values.Sum()} seats");

        QueueDelivery<int> delivery = new(1);
        delivery.CommitOnCompletion(async transaction => transaction.Put("billed", (await transaction.GetAsync("seats/bob"))!));
        await using (await store.Locks.AcquireAsync("billing", token))
            await store.TransactAsync(delivery.CompletionFunctions.Single(), cancellationToken: token);
        Console.WriteLine($"completion function: billed {await store.GetAsync("billed", BillingJson.Default.Int32, token)}");
        Console.WriteLine($"restored at: {await store.GetRestoreRevisionAsync(token)}");
    }

    private static void UseLocalStore(string directory)
    {
        byte[] key = [.. "notes/2"u8];
        long first;
        using (LocalStore store = LocalStore.Open(directory, new LocalStoreOptions { CacheBytes = 8 << 20, HistoryBytesMax = 1 << 20 }))
        {
            first = store.Put("notes/1", "draft");
            store.Put(key, key);
            store.Put("notes/3", key);
            LocalBatch batch = new LocalBatch().Require("notes/1", first).Put("notes/1", "final").Put(key, "second"u8).DeletePrefix("notes/3");
            Console.WriteLine($"local: committed {store.TryCommit(batch, out long revision)} at {revision}, again {store.TryCommit(batch, out _)}");
        }

        using LocalStore reopened = LocalStore.Open(directory);
        using LocalSnapshot past = reopened.OpenSnapshot(first);
        Console.WriteLine($"local: {string.Join(", ", reopened.List("notes/", descending: true).Select(entry => entry.ValueText))}");
        Console.WriteLine($"local: was {past.Range("a", "z").Single().ValueText}, deleted {reopened.Delete(key)}, gone {reopened.Get(key) is null}");
    }
}
