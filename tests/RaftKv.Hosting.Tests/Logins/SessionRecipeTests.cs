using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Tests.Logins;

/// <summary>Sessions as the manual describes them.</summary>
[Long]
public sealed class SessionRecipeTests
{
    [Theory]
    [InlineData(Link.OwnPort, 0)]
    [InlineData(Link.HttpPort, 1)]
    [InlineData(Link.Client, 1)]
    public async Task Only_synchronous_calls_over_a_link_that_needs_the_thread_pool_warn_once(Link link, int warnings)
    {
        await using Shop shop = new(link, 1);
        WebApplication app = await shop.StartAsync(0);
        Assert.Equal("apple;", await shop.AddToCartAsync(await shop.LogInAsync(0), 0, "apple"));
        Assert.DoesNotContain(shop.Log.Warnings, static line => line.EventId == 395);
        IDistributedCache cache = app.Services.GetRequiredService<IDistributedCache>();

        cache.SetString("k", "v");
        Assert.Equal("v", cache.GetString("k"));

        Assert.Equal(warnings, shop.Log.Warnings.Count(static line => line.EventId == 395));
    }

    [Fact]
    public async Task Concurrent_requests_of_one_session_lose_no_item_of_its_cart()
    {
        await using Shop shop = new(Link.OwnPort, 1);
        await shop.StartAsync(0);
        HttpClient browser = await shop.LogInAsync(0);
        await shop.AddToCartAsync(browser, 0, "first");
        string[] items = [.. Enumerable.Range(10, 20).Select(static number => $"{number}")];

        await Task.WhenAll(items.Select(item => shop.AddToCartAsync(browser, 0, item)));

        string cart = await shop.AddToCartAsync(browser, 0, "last");
        Assert.Equal([.. items, "first", "last"], cart.Split(';', StringSplitOptions.RemoveEmptyEntries).Order());
    }

    [Fact]
    public async Task A_new_replica_with_a_client_is_ready_only_once_it_has_the_keys_and_stays_ready_in_an_outage()
    {
        TaskCompletionSource available = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using Shop shop = new(Link.Client, 1) { ServerPause = available.Task };
        await shop.StartAsync(0);
        HttpClient probe = shop.OpenBrowser();

        Assert.False(await IsReadyAsync());
        available.SetResult();
        await Until.True(IsReadyAsync, "the replica is ready");
        Assert.Equal("apple;", await shop.AddToCartAsync(await shop.LogInAsync(0), 0, "apple"));
        shop.ServerPause = new TaskCompletionSource().Task;
        Assert.True(await IsReadyAsync());
        shop.ServerPause = Task.CompletedTask;

        async Task<bool> IsReadyAsync()
        {
            using HttpResponseMessage response = await probe.GetAsync(shop.Url(0, "/ready"));
            return response.IsSuccessStatusCode;
        }
    }

    [Fact]
    public async Task The_documented_liveness_probe_passes_beside_sessions_without_a_quorum()
    {
        Action<WebApplication> mapProbes = new ManualProgram("docs/using/hosting.md", "# Host the store").CompileEndpoints();
        await using Shop shop = new(Link.OwnPort, 3)
        {
            RequestTimeout = TimeSpan.FromSeconds(1),
            Map = app =>
            {
                app.UseSession();
                mapProbes(app);
            },
        };

        await shop.StartAsync(0);

        Assert.Equal("Healthy", await shop.OpenBrowser().GetStringAsync(shop.Url(0, "/live")));
    }
}
