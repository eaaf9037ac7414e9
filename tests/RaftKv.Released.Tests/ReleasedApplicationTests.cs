using System.Text;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Coordination;

namespace RaftKv.Released.Tests;

/// <summary>What an application of an earlier release kept in its store means today what it meant then.</summary>
public sealed class ReleasedApplicationTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithHosts), MemberType = typeof(ReleasedFiles))]
    public async Task Leases_locks_cache_entries_settings_and_cookies_survive_the_upgrade(string release)
    {
        using ReleasedFiles files = new(release, "application");
        using IHost host = await Application.StartAsync(files.PathOf("application"), Environments.Production, new ShiftedClock(files.WrittenAt));
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();

        Assert.Equal(files.Seen("application"), await Contents.DescribeWithLeasesAsync(store));
        foreach (string name in Application.Cached)
            Assert.Equal(name, await host.Services.GetRequiredService<IDistributedCache>().GetStringAsync(name));
        Assert.Equal("signed in", Application.Protector(host).Unprotect(files.Seen("application.cookie")));
        await Until.True(() => host.Services.GetRequiredService<IConfiguration>()["Shop:Title"] == "released", "the live setting is there");
        await HoldsCountAsync(store);
        await host.StopAsync();
    }

    private static async Task HoldsCountAsync(KeyValueStore store)
    {
        Assert.Equal(42, await store.Counters.GetAsync("orders"));
        Assert.Equal("first", Encoding.UTF8.GetString((await store.Elections.GetLeaderAsync("billing"))!.Value.Span));
        await using (QueueItem? item = await store.Queues.TakeAsync("mail"))
            Assert.Equal("hello", Encoding.UTF8.GetString(item!.Value.Span));

        Assert.Null(await store.Locks.TryAcquireAsync("prices"));
        await using (LockHandle? reader = await store.Locks.TryAcquireAsync("prices", new LockOptions { Shared = true }))
            Assert.NotNull(reader);

        Assert.Null(await store.Locks.TryAcquireAsync("invoices"));
        KeyValue holder = Assert.Single((await store.RangeAsync(KeyRange.Prefix("invoices/"))).Items);
        await store.Leases.RevokeAsync(holder.Lease);
        await using LockHandle next = await store.Locks.AcquireAsync("invoices");
        Assert.True(next.FencingToken > holder.CreateRevision);
    }
}
