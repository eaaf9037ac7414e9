using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Hosting.Caching;

namespace RaftKv.Hosting.Tests;

/// <summary>What the documentation of <see cref="IDistributedCache"/> promises.</summary>
public sealed class CacheTests
{
    private static readonly byte[] Value = "a value"u8.ToArray();

    [Fact]
    public async Task An_entry_is_returned_until_it_is_removed_or_replaced()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, static builder => builder.AddRaftKv().AddDistributedCache());
        IDistributedCache cache = (IDistributedCache)host.Services.GetService(typeof(IDistributedCache))!;

        Assert.Null(cache.Get("k"));
        cache.Set("k", Value);
        Assert.Equal(Value, await cache.GetAsync("k"));
        await cache.SetAsync("k", []);
        Assert.Empty(cache.Get("k")!);
        cache.Remove("k");
        await cache.RemoveAsync("k");
        Assert.Null(await cache.GetAsync("k"));
        cache.Refresh("k");
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.GetAsync(null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => cache.SetAsync("k", null!));
    }

    [Long, Slow]
    [Fact]
    public async Task Overwritten_entries_keep_no_history_while_other_keys_keep_theirs()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, static builder => builder.AddRaftKv().AddDistributedCache());
        IDistributedCache cache = (IDistributedCache)host.Services.GetService(typeof(IDistributedCache))!;
        long first = (await host.Store.PutAsync("cache/own", "first")).Revision;
        await host.Store.PutAsync("cache/own", "second");
        DistributedCacheEntryOptions anHour = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) };
        byte[] value = Incompressible.Bytes(2048);

        for (int round = 0; round < 500; round++)
            await Task.WhenAll(Enumerable.Range(0, 100).Select(entry => cache.SetAsync($"entry {entry}", value, anHour)));

        Assert.InRange(host.Store.Status.StoreBytesUsed, 0, 5_000_000);
        await Until.True(() => host.Store.Status.StoreBytes < 10_000_000, "the file has shrunk");
        Assert.Equal(2048, (await cache.GetAsync("entry 7"))!.Length);
        Assert.Equal("first", (await host.Store.GetAsync("cache/own", new ReadOptions { Revision = first }))!.ValueText);
    }

    [Fact]
    public async Task Entries_expire_at_their_absolute_time_and_share_a_lease()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        ShiftedTime time = new();
        StoreDistributedCache cache = new(host.Store, "cache/", time);
        DistributedCacheEntryOptions anHour = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(1) };
        for (int i = 0; i < 10; i++)
            await cache.SetAsync($"{i}", Value, anHour);
        await cache.SetAsync("soon", Value, new DistributedCacheEntryOptions { AbsoluteExpiration = time.GetUtcNow().AddMinutes(50) });

        time.Shift = TimeSpan.FromMinutes(59);
        Assert.Equal(Value, await cache.GetAsync("9"));
        Assert.Null(await cache.GetAsync("soon"));
        time.Shift = TimeSpan.FromMinutes(60);
        Assert.Null(await cache.GetAsync("9"));

        Assert.Single(await host.Store.Leases.ListAsync());
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => cache.SetAsync("k", Value, new DistributedCacheEntryOptions
        {
            AbsoluteExpiration = time.GetUtcNow(),
        }));
    }

    [Fact]
    public async Task An_unused_entry_is_removed_after_its_sliding_expiration()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        StoreDistributedCache cache = new(host.Store, "cache/", TimeProvider.System);

        await cache.SetAsync("k", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMilliseconds(1) });

        await Until.True(async () => await host.Store.CountAsync(KeyRange.All) == 0, "the entry is removed");
        Assert.Null(await cache.GetAsync("k"));
    }

    [Theory]
    [InlineData(14 * 24 * 60, false)]
    [InlineData(14 * 24 * 60, true)]
    [InlineData(60, false)]
    [InlineData(60, true)]
    public async Task A_sliding_entry_in_use_is_removed_soon_after_its_absolute_expiration(int slidingMinutes, bool isSetAgain)
    {
        FakeTimeProvider time = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync(time);
        StoreDistributedCache cache = new(store, "cache/", time);
        DistributedCacheEntryOptions sliding = new() { SlidingExpiration = TimeSpan.FromMinutes(slidingMinutes) };
        DistributedCacheEntryOptions both =
            new() { SlidingExpiration = sliding.SlidingExpiration, AbsoluteExpiration = time.GetUtcNow().AddMinutes(100) };
        await cache.SetAsync("k", Value, both);
        await cache.SetAsync("extended", Value, both);

        foreach (int minutes in (int[])[30, 30, 39])
        {
            time.Advance(TimeSpan.FromMinutes(minutes));
            if (isSetAgain)
                await cache.SetAsync("k", Value, both);
            Assert.Equal(Value, await cache.GetAsync("k"));
            Assert.Equal(Value, await cache.GetAsync("extended"));
        }
        await cache.SetAsync("extended", Value, sliding);
        time.Advance(TimeSpan.FromMinutes(15));

        await Until.True(async () => await store.GetAsync("cache/k") is null, "the entry is removed");
        Assert.Equal(Value, await cache.GetAsync("extended"));
    }

    [Fact]
    public async Task A_sliding_entry_keeps_one_lease_across_repeated_writes()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        StoreDistributedCache cache = new(host.Store, "cache/", TimeProvider.System);
        DistributedCacheEntryOptions session = new() { SlidingExpiration = TimeSpan.FromHours(1) };
        await cache.SetAsync("k", Value, session);
        long lease = Assert.Single(await host.Store.Leases.ListAsync());

        await cache.SetAsync("k", Value, session);
        Assert.Equal(Value, await cache.GetAsync("k"));
        Assert.Equal(lease, Assert.Single(await host.Store.Leases.ListAsync()));

        await host.Store.RevokeLeaseAsync(lease);
        Assert.Null(await cache.GetAsync("k"));
        await cache.SetAsync("k", Value, session);
        Assert.Equal(Value, await cache.GetAsync("k"));
    }

    [Long]
    [Fact]
    public async Task The_earlier_of_two_expirations_applies_and_maximum_values_never_expire()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);
        ShiftedTime time = new();
        StoreDistributedCache cache = new(host.Store, "cache/", time);

        await cache.SetAsync("both", Value, new DistributedCacheEntryOptions
        {
            AbsoluteExpiration = time.GetUtcNow().AddHours(1),
            AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(2),
        });
        await cache.SetAsync("relative", Value, new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.MaxValue });
        await cache.SetAsync("absolute", Value, new DistributedCacheEntryOptions { AbsoluteExpiration = DateTimeOffset.MaxValue });
        await cache.SetAsync("sliding", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.MaxValue });

        time.Shift = TimeSpan.FromMinutes(61);
        Assert.Null(await cache.GetAsync("both"));
        foreach (string key in (string[])["relative", "absolute", "sliding"])
            Assert.Equal(Value, await cache.GetAsync(key));
    }

    [Long]
    [Fact]
    public async Task HybridCache_serves_a_stale_local_copy_unless_its_local_cache_is_disabled()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using ServiceProvider here = Instance(), there = Instance();
        HybridCache cache = here.GetRequiredService<HybridCache>();
        await there.GetRequiredService<HybridCache>().SetAsync("title", "old");
        Assert.Equal("old", await cache.GetOrCreateAsync("title", static _ => ValueTask.FromResult("made")));

        await there.GetRequiredService<HybridCache>().SetAsync("title", "new");

        HybridCacheEntryOptions shared = new() { Flags = HybridCacheEntryFlags.DisableLocalCache };
        Assert.Equal("old", await cache.GetOrCreateAsync("title", static _ => ValueTask.FromResult("made")));
        Assert.Equal("new", await cache.GetOrCreateAsync("title", static _ => ValueTask.FromResult("made"), shared));

        ServiceProvider Instance()
        {
            ServiceCollection services = new();
            new RaftKvBuilder(services.AddSingleton<IKeyValueStore>(store)).AddDistributedCache().Services.AddHybridCache();
            return services.BuildServiceProvider();
        }
    }

    [Fact]
    public async Task A_sliding_expiration_keeps_running_while_the_application_is_down()
    {
        using TemporaryFolder folder = new();
        ShiftedTime time = new();
        await using (TestHost before = await TestHost.StartAsync(folder))
        {
            StoreDistributedCache cache = new(before.Store, "cache/", time);
            await cache.SetAsync("short", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(3) });
            await cache.SetAsync("long", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(9) });
        }

        time.Shift = TimeSpan.FromHours(8);
        await using TestHost after = await TestHost.StartAsync(folder);

        Assert.Null(await new StoreDistributedCache(after.Store, "cache/", time).GetAsync("short"));
        Assert.Equal(Value, await new StoreDistributedCache(after.Store, "cache/", time).GetAsync("long"));
    }

    [Fact]
    public async Task An_entry_in_use_never_expires_early_and_is_rewritten_at_most_ten_times_in_its_period()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        ShiftedTime time = new();
        StoreDistributedCache cache = new(store, "cache/", time);
        await cache.SetAsync("k", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(100) });

        foreach (int minutes in Enumerable.Repeat(1, 100).Concat([99, 5, 99, 99]))
        {
            time.Shift += TimeSpan.FromMinutes(minutes);
            Assert.Equal(Value, await cache.GetAsync("k"));
        }

        Assert.InRange((await store.GetAsync("cache/k"))!.Version, 2, 1 + 10 + 3);
        time.Shift += TimeSpan.FromMinutes(111);
        Assert.Null(await cache.GetAsync("k"));
    }

    [Fact]
    public async Task Frequent_reads_of_a_sliding_entry_share_a_renewal()
    {
        FakeTimeProvider time = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync(time);
        Interposed observed = new(store);
        StoreDistributedCache cache = new(observed, "cache/", time);
        await cache.SetAsync("k", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) });

        for (int second = 0; second < 60; second++)
        {
            time.Advance(TimeSpan.FromSeconds(1));
            Assert.Equal(Value, await cache.GetAsync("k"));
        }

        Assert.InRange(observed.Calls.Count(static call => call == "KeepAlive"), 4, 5);
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task A_sliding_entry_lives_a_whole_period_after_each_read_on_any_replica(bool hasExactLease, bool sharesClock)
    {
        FakeTimeProvider time = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync(time);
        TimeProvider cacheTime = sharesClock ? time : TimeProvider.System;
        StoreDistributedCache[] replicas = [new(store, "cache/", cacheTime), new(store, "cache/", cacheTime)];
        TimeSpan period = TimeSpan.FromSeconds(1000);
        await replicas[0].SetAsync("k", Value, new DistributedCacheEntryOptions { SlidingExpiration = period });
        if (hasExactLease)
        {
            // As release 0.10.0 writes it.
            PutOptions exact = new() { Lease = (await store.Leases.GrantAsync(period)).Id };
            await store.PutAsync("cache/k", (await store.GetAsync("cache/k"))!.Value, exact);
        }

        foreach ((int read, int seconds) in ((int[])[0, 3, 3, 3, 3, 3, 9, 9, 11, 999, 1, 1, 8, 999]).Index())
        {
            time.Advance(TimeSpan.FromSeconds(seconds));
            Assert.Equal(Value, await replicas[read % 3 / 2].GetAsync("k"));
            Assert.InRange((await store.Leases.GetAsync((await store.GetAsync("cache/k"))!.Lease))!.Remaining, period, 1.011 * period);
        }

        time.Advance(1.011 * period);
        await Until.True(async () => await store.GetAsync("cache/k") is null, "the entry is removed");
    }

    [Fact]
    public async Task Recording_a_use_does_not_bring_a_removed_entry_back()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        (ShiftedTime time, Interposed slow) = (new(), new(store));
        StoreDistributedCache cache = new(slow, "cache/", time);
        await cache.SetAsync("k", Value, new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(1) });
        time.Shift = TimeSpan.FromMinutes(30);
        slow.Before = call => call == "Transact" ? store.DeleteAsync("cache/k").AsTask() : Task.CompletedTask;

        await cache.RefreshAsync("k");

        Assert.Null(await store.GetAsync("cache/k"));
    }

    [Fact]
    public async Task An_entry_of_format_1_is_served_and_stays_readable_by_the_older_release()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        // No absolute expiration, and a sliding one of 3,600,000 ms.
        byte[] released = [.. Convert.FromHexString("01" + "0000000000000000" + "80EE360000000000"), .. Value];
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        await store.PutAsync("cache/k", released, new PutOptions { Lease = lease });

        Assert.Equal(Value, await new StoreDistributedCache(store, "cache/", TimeProvider.System).GetAsync("k"));

        KeyValue stamped = (await store.GetAsync("cache/k"))!;
        Assert.Equal(lease, stamped.Lease);
        Assert.Matches($"^01{new string('0', 16)}.{{8}}100E0080{Convert.ToHexString(Value)}$", Convert.ToHexString(stamped.Value.Span));
    }

    [Fact]
    public async Task The_cache_needs_no_service_but_the_store()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using ServiceProvider services =
            new RaftKvBuilder(new ServiceCollection().AddSingleton<IKeyValueStore>(store)).AddDistributedCache().Services.BuildServiceProvider();

        Assert.Null(await services.GetRequiredService<IDistributedCache>().GetAsync("k"));
    }

    private sealed class ShiftedTime : TimeProvider
    {
        private readonly DateTimeOffset _start = System.GetUtcNow();

        public TimeSpan Shift { get; set; }

        public override DateTimeOffset GetUtcNow() => _start + Shift;
    }
}
