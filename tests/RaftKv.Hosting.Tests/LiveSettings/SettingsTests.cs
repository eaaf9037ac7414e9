using Medallion.Threading;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Tests;

/// <summary>Settings that lie in the store and are the application's configuration.</summary>
public sealed class SettingsTests
{
    [Fact]
    public async Task Live_settings_load_after_startup_and_update_while_the_application_runs()
    {
        using TemporaryFolder folder = new();
        await using (TestHost before = await TestHost.StartAsync(folder))
            await before.Store.PutAsync("settings/Shop/Title", "Old");
        await using TestHost host = await TestHost.StartAsync(folder, static builder =>
        {
            builder.AddRaftKv().AddLiveConfiguration(builder.Configuration);
            builder.Services.Configure<Shop>(builder.Configuration.GetSection("Shop"));
        });
        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        IOptionsMonitor<Shop> shop = host.Services.GetRequiredService<IOptionsMonitor<Shop>>();
        await Until.True(() => configuration["shop:title"] == "Old", "the settings are there");

        await host.Store.PutAsync("settings/Shop/Title", "New");
        await Until.True(() => shop.CurrentValue.Title == "New", "the options have changed");

        await host.Store.DeleteAsync("settings/Shop/Title");
        await Until.True(() => configuration["Shop:Title"] is null, "the setting has gone");
    }

    [Fact]
    public async Task Configuration_cache_and_locks_work_with_any_registered_IKeyValueStore()
    {
        using TemporaryFolder folder = new();
        await using TestHost member = await TestHost.StartAsync(folder, TestHost.FreezeLeases);
        await member.Store.PutAsync("settings/Shop/Title", "Far");
        await using TestHost host = TestHost.Build(folder, [], builder =>
        {
            builder.Services.AddSingleton<IKeyValueStore>(member.Store);
            new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration).AddDistributedCache().AddDistributedLocks();
        });
        await host.Host.StartAsync(TestContext.Current.CancellationToken);

        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        await Until.True(() => configuration["Shop:Title"] == "Far", "the settings are there");
        await host.Services.GetRequiredService<IDistributedCache>().SetStringAsync("basket", "tea", TestContext.Current.CancellationToken);
        Assert.Equal(1, await member.Store.CountAsync(KeyRange.Prefix("cache/")));
        IDistributedLockProvider locks = host.Services.GetRequiredService<IDistributedLockProvider>();
        await using IDistributedSynchronizationHandle held = await locks.AcquireLockAsync("till");
        Assert.Equal(1, await member.Store.CountAsync(KeyRange.Prefix("locks/")));
    }

    private sealed class Shop
    {
        public string? Title { get; set; }
    }
}
