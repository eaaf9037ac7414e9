using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Storage.Local;

namespace RaftKv.Released;

/// <summary>An application that registers itself as a service, runs functions under a lock, and backs up a local store.</summary>
internal static class ArchiveUse
{
    public static async Task RunAsync(string directory)
    {
        HostApplicationBuilder builder = new(
            new HostApplicationBuilderSettings { ContentRootPath = Directory.CreateDirectory(directory).FullName, DisableDefaults = true });
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1)).AddServiceRegistration("archive", _ => "archive-1");
        using (IHost host = builder.Build())
        {
            await host.StartAsync();
            await CoordinateAsync(host.Services.GetRequiredService<KeyValueStore>(), default);
            await host.StopAsync();
        }

        await BackUpAsync(Path.Combine(directory, "local"), Path.Combine(directory, "backup"));
    }

    private static async Task CoordinateAsync(KeyValueStore store, CancellationToken token)
    {
        IReadOnlyList<ServiceInstance> instances = await store.Services.ObserveAsync("archive", token).FirstAsync(list => list.Count > 0, token);
        Console.WriteLine($"registered: {instances.Single().ValueText}");
        Console.WriteLine($"counted: {await store.Counters.AddAsync("runs", token)}");
        Console.WriteLine($"granted: {(await store.Leases.GrantAsync(TimeSpan.FromMinutes(5), token)).TimeToLive}");

        await using LockHandle hold = (await store.Locks.AcquireOrDefaultAsync("archiving", token))!;
        await hold.TransactAsync(async transaction => transaction.Put("state", await transaction.GetAsync("state") ?? "new"), token);
        Console.WriteLine($"under the lock: {await hold.TransactAsync(async transaction => await transaction.GetAsync("state"), token)}");
    }

    private static async Task BackUpAsync(string directory, string backup)
    {
        using (LocalStore store = LocalStore.Open(directory))
        {
            await store.CommitAsync(new LocalBatch().Put("inbox/1", "first").Put("inbox/2", "second"));
            LocalEntry entry = store.List("inbox/").First();
            LocalBatch move = new LocalBatch().Require(entry.Key, entry.ModRevision).Delete(entry.Key).Put("archive/1", entry.Value);
            Console.WriteLine($"local: moved {await store.TryCommitAsync(move)}, again {await store.TryCommitAsync(move)}");
            Console.WriteLine($"local: backup at {store.Backup(backup)}");
        }

        using LocalStore copy = LocalStore.Open(backup, new LocalStoreOptions { ReadOnly = true, CreateIfMissing = false });
        Console.WriteLine($"backup: {copy.Count("archive/")} of {copy.Count("a", "z")} archived, {copy.Check().Defects.Count} defects");
    }
}
