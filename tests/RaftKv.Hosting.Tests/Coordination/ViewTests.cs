using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/shared-services.md, views.</summary>
public sealed partial class ViewTests
{
    [Fact]
    public void A_registered_view_waits_for_a_quorum_and_is_not_ready_until_it_has_loaded() => SimulatedMember.Run(3, null, async member =>
    {
        await member.Store.PutAsync("prices/tea", 4, ViewJson.Default.Int32);
        member.Cluster.Network.Isolate(
            member.Store.Status.NodeId, member.Stores.Where(store => store != member.Store).Select(store => store.Status.NodeId));
        IServiceCollection services = new ServiceCollection().AddSingleton<IKeyValueStore>(member.Store);
        ServiceProvider provider = new RaftKvBuilder(services).AddView("prices/", ViewJson.Default.Int32).Services.BuildServiceProvider();
        await provider.GetRequiredService<IHostedService>().StartAsync(CancellationToken.None);
        PrefixView<int> view = provider.GetRequiredService<PrefixView<int>>();
        HealthCheckRegistration check = Assert.Single(provider.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value.Registrations);
        Task<HealthCheckResult> CheckAsync() => check.Factory(provider).CheckHealthAsync(new HealthCheckContext { Registration = check });

        for (int second = 0; second < 20; second++)
            await member.SettleAsync();

        Assert.Equal(("raftkv-view-prices/", "ready"), (check.Name, Assert.Single(check.Tags)));
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync()).Status);
        Assert.Matches("'prices/' has not loaded yet.*No leader", (await CheckAsync()).Description);
        Assert.Equal(RaftKvError.NotOpen, Assert.Throws<RaftKvException>(() => view.Current).Error);

        member.Cluster.Heal();

        await member.UntilAsync(async () => (await CheckAsync()).Status == HealthStatus.Healthy, "the view has loaded");
        Assert.Equal(4, view.Current.Items["tea"]);
        await member.Store.PutAsync("prices/tea", 5, ViewJson.Default.Int32);
        await member.UntilAsync(() => view.Current.Items["tea"] == 5, "the view has followed the change");
    });

    [Fact]
    public async Task A_service_can_wait_for_a_view_before_the_host_has_started()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(
            folder, new() { ["RaftKv:InMemory"] = "true", ["RaftKv:RequestTimeout"] = TestHost.RequestTime },
            builder => builder.AddRaftKv().AddView("prices/", ViewJson.Default.Int32).AddView("stock/", ViewJson.Default.Int32));
        PrefixView<int> prices = host.Services.GetRequiredService<PrefixView<int>>();
        Task<PrefixSnapshot<int>> loaded = prices.WaitAsync(0);

        await host.Host.StartAsync();
        Assert.Empty((await loaded.WaitAsync(Until.WaitLimit)).Items);
        PutResult put = await host.Store.PutAsync("stock/tea", 7, ViewJson.Default.Int32);

        Assert.Same(prices, host.Services.GetRequiredKeyedService<PrefixView<int>>("prices/"));
        PrefixView<int> stock = host.Services.GetRequiredKeyedService<PrefixView<int>>("stock/");
        Assert.Equal(7, (await stock.WaitAsync(put.Revision).WaitAsync(Until.WaitLimit)).Items["tea"]);
    }

    [Fact]
    public void A_second_view_of_a_prefix_is_rejected()
    {
        RaftKvBuilder builder = new RaftKvBuilder(new ServiceCollection()).AddView("prices/", ViewJson.Default.Int32);

        Assert.Contains("'prices/'", Assert.Throws<ArgumentException>(() => builder.AddView("prices/", ViewJson.Default.Int32)).Message);
    }

    [JsonSerializable(typeof(int))]
    internal sealed partial class ViewJson : JsonSerializerContext;
}
