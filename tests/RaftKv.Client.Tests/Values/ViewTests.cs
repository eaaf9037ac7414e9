using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.Client.Tests.Values;

/// <summary>What views and mirrors do with unreadable values, binary keys and mutable types.</summary>
public sealed class ViewTests(Homes homes)
{
    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task An_unreadable_value_is_logged_once_and_degrades_the_view_until_it_is_corrected(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        LineLogger log = new();
        IServiceCollection services = new ServiceCollection().AddSingleton(store).AddLogging().AddSingleton<ILoggerFactory>(log);
        new RaftKvBuilder(services).AddView("typo/", ShopJson.Default.Sale).Services.AddHealthChecks();
        await using ServiceProvider provider = services.BuildServiceProvider();
        PrefixView<Sale> view = provider.GetRequiredService<PrefixView<Sale>>();

        Assert.Equal(HealthStatus.Healthy, (await PutAsync("typo/tea", """{"Cents":1}""")).Status);
        Assert.Equal(HealthStatus.Degraded, (await PutAsync("typo/tea", """{"Cents":secret}""")).Status);
        HealthReportEntry health = await PutAsync("typo/other", "{}");

        Assert.Equal(HealthStatus.Degraded, health.Status);
        Assert.Contains("'typo/tea'", health.Description, StringComparison.Ordinal);
        string warning = Assert.Single(log.LinesOf(358));
        Assert.Contains("'typo/tea'", warning, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", warning, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Healthy, (await PutAsync("typo/tea", "{}")).Status);

        async Task<HealthReportEntry> PutAsync(string key, string value)
        {
            await view.WaitAsync((await store.PutAsync(key, value)).Revision).WaitAsync(Until.WaitLimit);
            return (await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["raftkv-view-typo/"];
        }
    }

    [Theory, InlineData(Home.Embedded), InlineData(Home.Server)]
    public async Task Keys_that_are_not_UTF8_stay_apart_in_a_view_and_in_a_mirror(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        byte[][] keys = [[.. "bytes/"u8, 0xFD], [.. "bytes/"u8, 0xFE], [.. "bytes/"u8, 0xFF], [.. "bytes/\ufffd"u8], [.. "bytes/"u8, 0xE2, 0x82]];
        await store.PutAsync(keys[0], "0"u8.ToArray());
        await store.PutAsync(keys[1], "1"u8.ToArray());
        await using Mirror mirror = await Mirror.OpenAsync(store, KeyRange.Prefix("bytes/"));
        await using PrefixView<int> view = await store.OpenViewAsync("bytes/", ShopJson.Default.Int32);

        for (int i = 2; i < keys.Length; i++)
            await store.PutAsync(keys[i], new[] { (byte)('0' + i) });
        long revision = (await store.DeleteAsync(KeyRange.Single(keys[1]))).Revision;

        Assert.Equal(["0", "2", "3", "4"], (await mirror.WaitAsync(revision)).Items.Values.Select(pair => pair.ValueText).Order());
        Assert.Equal([0, 2, 3, 4], (await view.WaitAsync(revision)).Items.Values.Order());
        Assert.Equal((2, 3), (view.Current.Items["\ufffd\\xFF"], view.Current.Items["\ufffd"]));
    }

    [Fact]
    public async Task A_view_shares_immutable_values_and_copies_mutable_ones()
    {
        IKeyValueStore store = await homes.OpenAsync(Home.Embedded);
        await store.PutAsync("shared/a", """{"Numbers":[1],"Item":"tea"}""");
        await using PrefixView<WithList> mutable = await store.OpenViewAsync("shared/", LossJson.Default.WithList);
        await using PrefixView<Sale> immutable = await store.OpenViewAsync("shared/", ShopJson.Default.Sale);

        mutable.Current.Items["a"].Numbers.Add(2);
        mutable.Current.Items.Single().Value.Numbers.Add(3);

        Assert.Equal([1], mutable.Current.Items["a"].Numbers);
        Assert.Same(immutable.Current.Items["a"], immutable.Current.Items["a"]);
    }
}
