using System.Text;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;
using RaftKv.Leases;

namespace RaftKv.Released;

/// <summary>Fills an application with leases, holds, cache entries and settings. It runs until the process is killed.</summary>
internal static class ApplicationWriter
{
    // Tests open it years from now.
    private static readonly TimeSpan Long = TimeSpan.FromDays(30 * 365);

    public static async Task WriteAsync(string target)
    {
        IHost host = await Application.StartAsync(Directory.CreateDirectory(Path.Combine(target, "application")).FullName, Environments.Development);
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
        await store.PutAsync("settings/Shop/Title", "released");
        LeaseGrant lease = await store.Leases.GrantAsync(TimeSpan.FromDays(1), id: 4711);
        await store.PutAsync("leased/one", "1", new PutOptions { Lease = lease.Id });
        await store.PutAsync("leased/two", "2", new PutOptions { Lease = lease.Id });

        await store.Locks.AcquireAsync("invoices", new LockOptions { TimeToLive = TimeSpan.FromHours(1) });
        await store.Locks.AcquireAsync("prices", new LockOptions { TimeToLive = TimeSpan.FromHours(1), Shared = true });
        await store.Elections.LeadAsync("billing", "first"u8.ToArray(), new HoldOptions { TimeToLive = TimeSpan.FromHours(1) })
            .GetAsyncEnumerator().MoveNextAsync();
        await store.Counters.AddAsync("orders", 42);
        await store.Queues.EnqueueAsync("mail", "hello"u8.ToArray());

        IDistributedCache cache = host.Services.GetRequiredService<IDistributedCache>();
        DistributedCacheEntryOptions[] expirations =
            [new(), new() { AbsoluteExpirationRelativeToNow = Long }, new() { SlidingExpiration = TimeSpan.FromDays(1) }];
        foreach ((string name, DistributedCacheEntryOptions expiration) in Application.Cached.Zip(expirations))
            await cache.SetAsync(name, Encoding.UTF8.GetBytes(name), expiration);

        await File.WriteAllTextAsync(Path.Combine(target, "application.cookie.txt"), Application.Protector(host).Protect("signed in"));
        await File.WriteAllTextAsync(Path.Combine(target, "application.txt"), await Contents.DescribeWithLeasesAsync(store));
    }
}
