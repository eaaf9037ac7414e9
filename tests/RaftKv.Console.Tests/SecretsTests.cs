using System.Buffers.Text;
using System.Net;
using System.Net.Http.Json;
using System.Security.Claims;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Client;
using RaftKv.Etcd;
using RaftKv.Hosting;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.WebConsole.Tests;

/// <summary>An application with sessions and keys of data protection in its store, and with a console and the etcd API.</summary>
public sealed class SecretsTests : IAsyncDisposable
{
    private const string Session = "cache/s3cret-id";

    private readonly TemporaryFolder _folder = new();
    private readonly LineLogger _log = new();
    private readonly IPEndPoint _address = FreePorts.Pick(1)[0];
    private readonly HttpClient _browser = new();
    private WebApplication? _app;

    private KeyValueStore Store => _app!.Services.GetRequiredService<KeyValueStore>();

    [Fact]
    public async Task No_console_route_reveals_confidential_keys_to_an_anonymous_visitor()
    {
        await StartAsync(static app => app.MapRaftKvConsole("/raftkv", static console => console.AllowsWrites = true).AllowAnonymous());
        string master = (await Store.RangeAsync(KeyRange.Prefix("ring/"))).Items[0].KeyText;

        foreach (string path in (string[])["keys", "keys?prefix=cache/", "keys?prefix=ring", "keys?find=-", "keys?after=cache/", "leases", "locks"])
            AssertHasNoSecret(await _browser.GetStringAsync($"raftkv/api/{path}"));
        Assert.Matches("apple.*cachet.*zebra", await _browser.GetStringAsync("raftkv/api/keys"));
        foreach (string key in (string[])[Session, master, "data-protection/of-another-application"])
        {
            Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(_browser.GetAsync($"raftkv/api/key?key={key}")));
            Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(_browser.GetAsync($"raftkv/api/history?keyId={Id(key)}")));
            object change = new { key = Id(key), text = "forged", revision = 0 };
            Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(_browser.PostAsJsonAsync("raftkv/api/key", change)));
        }
        Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(_browser.PostAsync("raftkv/api/backup", null)));

        using StreamReader changes = new(await _browser.GetStreamAsync("raftkv/api/watch"));
        await Store.PutAsync(Session, "s3cret");
        await Store.TransactAsync(Transaction.Always(Operation.Put(Session, "s3cret"), Operation.Put("zebra", "new")));
        string first = (await changes.ReadLineAsync())!;
        AssertHasNoSecret(first);
        Assert.Contains("zebra", first, StringComparison.Ordinal);
    }

    [Theory, Slow]
    [InlineData("policy", true)]
    [InlineData("authorized", true, Traits = ["Category", "Long"])]
    [InlineData("everybody", true, Traits = ["Category", "Long"])]
    [InlineData("reader", false, Traits = ["Category", "Long"])]
    public async Task Confidential_keys_are_shown_only_to_authorized_writers_or_when_explicitly_enabled(string how, bool sees)
    {
        await StartAsync(app => _ = how switch
        {
            "policy" => app.MapRaftKvConsole("/raftkv", static console => console.WritePolicy = "Operators").AllowAnonymous(),
            "authorized" => app.MapRaftKvConsole("/raftkv", static console => console.AllowsWrites = true).RequireAuthorization("Operators"),
            "everybody" => app.MapRaftKvConsole("/raftkv", static console => console.AllowsWrites = console.ShowsConfidentialKeys = true)
                .AllowAnonymous(),
            _ => app.MapRaftKvConsole("/raftkv").RequireAuthorization("Operators"),
        });
        if (how == "policy")
            AssertHasNoSecret(await _browser.GetStringAsync("raftkv/api/keys"));

        _browser.DefaultRequestHeaders.Add(ConsoleHost.OperatorHeader, "1");

        Assert.Equal(sees, (await _browser.GetStringAsync("raftkv/api/keys")).Contains(Session, StringComparison.Ordinal));
        Assert.Equal(sees, await StatusAsync(_browser.PostAsync("raftkv/api/backup", null)) == HttpStatusCode.OK);
    }

    [Fact]
    public async Task No_etcd_API_call_reveals_confidential_keys_to_an_unauthenticated_client()
    {
        await StartAsync(static _ => { });
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = $"{_address}", RequestTimeout = TimeSpan.FromMinutes(1) });
        long lease = (await Store.GetAsync(Session))!.Lease;
        Transaction guess = Transaction.When(Compare.Value(Session).Equal("s3cret"));
        Func<Task>[] routes =
        [
            async () => await client.GetAsync(Session),
            async () => await client.RangeAsync(KeyRange.All),
            async () => await client.CountAsync(KeyRange.Between("c", "d")),
            async () => await client.PutAsync("ring/mine", "forged"),
            async () => await client.DeleteAsync(KeyRange.From("apple"), new DeleteOptions { ReturnPrevious = true }),
            async () => await client.TransactAsync(guess),
            async () => await client.TransactAsync(Transaction.Always(Operation.Nested(guess), Operation.Put("apple", ""))),
            async () => await client.Leases.GetAsync(lease, withKeys: true),
        ];
        foreach (Func<Task> route in routes)
            Assert.Equal(RaftKvError.AccessDenied, (await Assert.ThrowsAsync<RaftKvException>(route)).Error);
        await Assert.ThrowsAsync<RaftKvException>(
            async () => await client.WatchAsync(KeyRange.All, new Watch.WatchOptions { FromRevision = 1 }).FirstAsync());

        byte[] name = "cache"u8.ToArray();
        (string Call, object Request)[] calls =
        [
            ("kv/range", new { key = Encoding.UTF8.GetBytes(Session) }), ("election/leader", new { name }), ("election/observe", new { name }),
            ("maintenance/snapshot", new { }), ("cluster/member/add", new { peerURLs = (string[])[$"http://{_address}"] }),
            ("auth/user/add", new { name = "root", password = "mine" }), ("auth/enable", new { }),
            ("lease/revoke", new Dictionary<string, string> { ["ID"] = $"{lease}" }),
        ];
        foreach ((string call, object request) in calls)
        {
            using HttpResponseMessage response = await _browser.PostAsJsonAsync($"http://{_address}/v3/{call}", request);
            Assert.Contains("confidential keys", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        }

        await client.PutAsync("cachet", "open");
        Assert.Equal("open", (await client.GetAsync("cachet"))?.ValueText);
        Assert.Contains(lease, await client.Leases.ListAsync());
        await (await client.Locks.AcquireAsync("job")).DisposeAsync();
    }

    [Fact]
    public async Task The_etcd_API_serves_confidential_keys_if_enabled()
    {
        await StartAsync(static _ => { }, servesSecrets: true);

        object request = new { key = Encoding.UTF8.GetBytes(Session) };

        Assert.Equal(HttpStatusCode.OK, await StatusAsync(_browser.PostAsJsonAsync($"http://{_address}/v3/kv/range", request)));
    }

    public async ValueTask DisposeAsync()
    {
        _browser.Dispose();
        if (_app is not null)
        {
            await _app.StopAsync(CancellationToken.None);
            await _app.DisposeAsync();
        }
        _log.Dispose();
        _folder.Dispose();
    }

    private static string Id(string key) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(key));

    private static void AssertHasNoSecret(string response) =>
        Assert.DoesNotMatch($"s3cret|ring/|data-protection|{Id(Session)}|{Convert.ToHexStringLower("s3cret"u8)}", response);

    private static async Task<HttpStatusCode> StatusAsync(Task<HttpResponseMessage> requested)
    {
        using HttpResponseMessage response = await requested;
        return response.StatusCode;
    }

    private async Task StartAsync(Action<WebApplication> map, bool servesSecrets = false)
    {
        WebApplicationBuilder builder =
            WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = _folder.Path, EnvironmentName = "Production" });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddSingleton<ILoggerFactory>(_log).AddRouting().AddEtcdApi(api => api.ServesConfidentialKeys = servesSecrets)
            .AddEtcdServer(_address);
        builder.Services.AddAuthorization(static policies => policies.AddPolicy("Operators", static policy => policy.RequireClaim("operator")));
        builder.AddRaftKv(options => (options.DataDirectory, options.Voters) = (Path.Combine(_folder.Path, "store"), 1));
        builder.AddRaftKv(static options => (options.RequestTimeout, options.LogSegmentBytes) = (TimeSpan.FromMinutes(1), 65536))
            .AddDistributedCache();
        builder.Services.AddDataProtection().PersistKeysToRaftKv(prefix: "ring/");
        _app = builder.Build();
        _app.Use((context, next) =>
        {
            if (context.Request.Headers.ContainsKey(ConsoleHost.OperatorHeader))
                context.User = new ClaimsPrincipal(new ClaimsIdentity([new Claim("operator", "yes")], "test"));
            return next(context);
        });
        _app.UseAuthorization();
        map(_app);
        await _app.StartAsync(TestContext.Current.CancellationToken);
        _browser.BaseAddress = new Uri(_app.Urls.Single());
        _browser.DefaultRequestHeaders.Add("X-RaftKv-Console", "1");

        _app.Services.GetDataProtector("cookies").Protect("hello");
        DistributedCacheEntryOptions sliding = new() { SlidingExpiration = TimeSpan.FromHours(1) };
        await _app.Services.GetRequiredService<IDistributedCache>().SetStringAsync("s3cret-id", "s3cret", sliding);
        foreach (string key in (string[])["apple", "cachet", "data-protection/of-another-application", "zebra"])
            await Store.PutAsync(key, "value");
    }
}
