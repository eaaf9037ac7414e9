using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Lists and dictionaries in live settings.</summary>
public sealed class CollectionTests
{
    [Fact]
    public async Task The_empty_keys_that_Consul_has_for_folders_add_nothing()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "= Shop/= Shop/Hosts/= Shop/Hosts/0=a Shop/Hosts/1=");
        await using SettingsReplica replica = await StartAsync(store, AddShop);

        await replica.EditAsync("Shop/Tenants/= Shop/Tenants/a/= Shop/Tenants/a/Seats=1 Shop/Ports/=");

        ShopOptions shop = replica.Create<ShopOptions>();
        Assert.Equal(["a", ""], shop.Hosts);
        Assert.Equal(["a"], shop.Tenants.Keys);
        Assert.Empty(shop.Ports);
        Assert.Empty(replica.Logged(381));
    }

    [Theory]
    [InlineData("Ports/1=8x")]
    [InlineData("Tenants/a/Seats=2x")]
    public async Task A_bad_value_in_an_element_is_refused_and_the_element_stays(string edit)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Ports/0=80 Ports/1=81 Tenants/a/Seats=1", "Shop/");
        await using SettingsReplica running = await StartAsync(store, AddShop);

        await running.EditAsync(edit, "Shop/");
        await using SettingsReplica started = await StartAsync(store, AddShop);

        foreach (SettingsReplica replica in (SettingsReplica[])[running, started])
        {
            ShopOptions shop = replica.Create<ShopOptions>();
            Assert.Equal([80, 81], shop.Ports);
            Assert.Equal(1, Assert.Single(shop.Tenants).Value.Seats);
            Assert.Matches($"{edit.Split('=')[0]}.*Int32", Assert.Single(replica.Logged(84)));
        }
    }

    private static void AddShop(HostApplicationBuilder builder) => builder.Services.AddOptions<ShopOptions>().BindConfiguration("Shop");

    private sealed class ShopOptions
    {
        public List<string> Hosts { get; } = [];

        public int[] Ports { get; set; } = [];

        public Dictionary<string, TenantOptions> Tenants { get; } = [];
    }
}
