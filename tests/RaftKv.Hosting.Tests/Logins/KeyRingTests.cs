using System.Buffers.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Protection;

namespace RaftKv.Hosting.Tests.Logins;

/// <summary>Source: docs/using/hosting.md, "Requests before the data protection keys are loaded".</summary>
[Long]
public sealed class KeyRingTests
{
    [Theory, Slow]
    [InlineData(Link.HttpPort)]
    [InlineData(Link.Client)]
    public async Task Requests_to_a_new_replica_wait_for_the_keys_without_a_thread_and_are_all_served(Link link)
    {
        await using Shop shop = new(link, 2);
        await shop.StartAsync(0);
        await shop.StartAsync(1);
        HttpClient first = await shop.LogInAsync(0);
        HttpClient[] users = [first, .. await Task.WhenAll(Enumerable.Range(1, 99).Select(_ => shop.LogInAsync(0)))];
        await Task.WhenAll(shop.StopAsync(0), shop.StopAsync(1));
        TaskCompletionSource available = new(TaskCreationOptions.RunContinuationsAsynchronously);
        shop.ServerPause = available.Task;
        ReleasedThreadCounter released = new();
        await shop.StartAsync(1, services => services.AddSingleton<IStartupFilter>(released));

        Task<string[]> carts = Task.WhenAll(users.Select(user => shop.AddToCartAsync(user, 1, "apple")));
        Task<string[]> refusals = Task.WhenAll(Enumerable.Range(0, 20).Select(_ => shop.AddToCartAsync(WithUnknownKey(shop), 1, "apple")));
        await Until.True(() => released.Count == 120, "all requests wait without a thread");
        Assert.Equal("Healthy", await first.GetStringAsync(shop.Url(1, "/live")));
        available.SetResult();
        await shop.StartAsync(0);

        Assert.All(await carts, static cart => Assert.Equal("apple;", cart));
        Assert.All(await refusals, static status => Assert.Matches("Found|Redirect|Unauthorized", status));
    }

    [Fact]
    public async Task A_cookie_with_an_unknown_key_does_not_wait_for_a_slow_store()
    {
        await using Shop shop = new(Link.Client, 1)
        {
            Map = static app => app.MapGet("/", (HttpContext http) => http.User.Identity!.IsAuthenticated),
        };
        await shop.StartAsync(0);
        HttpClient user = await shop.LogInAsync(0);

        shop.ServerPause = new TaskCompletionSource().Task;

        Assert.Equal("false", await WithUnknownKey(shop).GetStringAsync(shop.Url(0, "/")));
        Assert.Equal("true", await user.GetStringAsync(shop.Url(0, "/")));
    }

    [Fact]
    public async Task Without_a_quorum_cookies_with_unknown_keys_wait_for_no_timeout_and_delay_no_valid_one()
    {
        await using Shop shop = new(Link.OwnPort, 2)
        {
            Map = static app => app.MapGet("/", (HttpContext http) => http.User.Identity!.IsAuthenticated),
        };
        await shop.StartAsync(0);
        await shop.StartAsync(1);
        HttpClient user = await shop.LogInAsync(0);
        await shop.StopAsync(1);

        HttpClient[] browsers = [.. Enumerable.Range(0, 40).Select(_ => WithUnknownKey(shop)), user];
        string[] responses = await Task.WhenAll(browsers.Select(browser => browser.GetStringAsync(shop.Url(0, "/"))));

        Assert.Equal([.. Enumerable.Repeat("false", 40), "true"], responses);
    }

    [Fact]
    public async Task After_a_failed_read_a_request_without_previous_keys_does_not_wait_for_the_store()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        Interposed outage = new(store) { Before = Interposed.NoLeader };
        KeyRingReader reader = new(outage, "keys/", TimeProvider.System);
        reader.EndPreloading();
        reader.EnterWebRequest();
        Assert.Throws<RaftKvException>(() => reader.ReadOrGetRecent(static _ => true));
        TaskCompletionSource available = new();
        outage.Before = _ => available.Task;

        for (int request = 0; request < 40; request++)
            Assert.Equal(RaftKvError.NoLeader, Assert.Throws<RaftKvException>(() => reader.ReadOrGetRecent(static _ => true)).Error);

        Assert.Equal(2, outage.Calls.Count);
        available.SetResult();
        await Until.True(() => Record.Exception(() => reader.ReadOrGetRecent(static _ => true)) is null, "the keys are read");
    }

    [Fact]
    public async Task A_key_that_another_replica_creates_after_the_load_is_found()
    {
        await using Shop shop = new(Link.Client, 2);
        await shop.StartAsync(0);
        await shop.LogInAsync(0);
        WebApplication other = await shop.StartAsync(1);
        await shop.LogInAsync(1);
        IKey key = other.Services.GetRequiredService<IKeyManager>().CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(30));
        await Until.True(() => new Guid(other.Services.GetDataProtector("test").Protect([]).AsSpan(4, 16)) == key.KeyId, "the new key is in use");

        HttpClient user = await shop.LogInAsync(1);

        await Until.True(async () => await shop.AddToCartAsync(user, 0, "apple") == "apple;", "the cookie is accepted");
    }

    [Fact]
    public async Task Without_a_quorum_a_request_fails_after_a_bounded_wait_and_the_keys_load_later()
    {
        await using Shop shop = new(Link.HttpPort, 2) { RequestTimeout = TimeSpan.FromSeconds(1) };
        await shop.StartAsync(0);
        HttpClient browser = shop.OpenBrowser();

        await Assert.ThrowsAsync<HttpRequestException>(() => browser.GetStringAsync(shop.Url(0, "/login")));
        await shop.StartAsync(1);

        await Until.True(async () => await Record.ExceptionAsync(() => browser.GetStringAsync(shop.Url(0, "/login"))) is null, "a login succeeds");
    }

    [Theory]
    [InlineData("/health", "curl/8")]
    [InlineData("/shop/Health/", "curl/8")]
    [InlineData("/ping", "curl/8")]
    [InlineData("/middleware", "kube-probe/1.33")]
    public async Task A_probe_does_not_wait_for_the_keys(string path, string agent)
    {
        await using Shop shop = new(Link.Client, 1)
        {
            ServerPause = new TaskCompletionSource().Task,
            Map = static app =>
            {
                app.UsePathBase("/shop").UseHealthChecks("/middleware");
                app.MapHealthChecks("/health");
                app.MapGet("/ping", () => "Healthy").ShortCircuit();
            },
        };
        // These probes run every check, and the recipe's readiness check fails without the keys.
        await shop.StartAsync(0, static services => services.PostConfigure<HealthCheckServiceOptions>(static checks => checks.Registrations.Clear()));
        HttpClient probe = shop.OpenBrowser();
        probe.DefaultRequestHeaders.Add("User-Agent", agent);
        // A request that waits for the keys continues only after more than a minute.
        probe.Timeout = TimeSpan.FromMinutes(1);

        Assert.Equal("Healthy", await probe.GetStringAsync(shop.Url(0, path)));
    }

    // A protected value begins with a magic number and the ID of its key.
    private static HttpClient WithUnknownKey(Shop shop)
    {
        HttpClient browser = shop.OpenBrowser();
        string cookie = Base64Url.EncodeToString([0x09, 0xF0, 0xC9, 0xF0, .. Guid.NewGuid().ToByteArray(), .. new byte[80]]);
        browser.DefaultRequestHeaders.Add("Cookie", $".AspNetCore.Cookies={cookie}");
        return browser;
    }

    // Counts the requests that have returned their thread to the server.
    private sealed class ReleasedThreadCounter : IStartupFilter
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use((http, rest) =>
        {
            Task request = rest(http);
            Interlocked.Increment(ref _count);
            return request;
        }));
    }
}
