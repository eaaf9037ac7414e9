using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests;

/// <summary>Live settings that the application cannot use.</summary>
public sealed class BadSettingTests
{
    [Theory]
    [InlineData("ten", true)]
    [InlineData("ten", false)]
    [InlineData("-1", true)]
    [InlineData("-1", false)]
    public async Task A_bad_value_is_logged_and_the_last_good_value_stays_in_effect(string bad, bool isWatched)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        ConcurrentQueue<int> seen = new();
        if (isWatched)
            Monitor(host).OnChange(shop => seen.Enqueue(shop.Max));
        await PutAsync(host, ("Shop/Max", "7"));

        await PutAsync(host, ("Shop/Max", bad), ("Shop/Title", "New"));
        await PutAsync(host, ("Shop/Title", "Newer"));

        Assert.Equal((7, "Newer"), (Monitor(host).CurrentValue.Max, Monitor(host).CurrentValue.Title));
        Assert.Single(Refusals(host), static line => line.Contains("settings/Shop/Max", StringComparison.Ordinal));
        Assert.Single(Refusals(host));
        Assert.All(seen, static max => Assert.Equal(7, max));
        await PutAsync(host, ("Shop/Max", "10"));
        Assert.Equal(10, Monitor(host).CurrentValue.Max);
    }

    [Fact]
    public async Task The_log_names_a_bad_setting_and_its_type_but_not_its_value()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);

        await PutAsync(host, ("Shop/Max", "a mistyped password"));

        Assert.Matches("settings/Shop/Max.*Int32", Assert.Single(Refusals(host)));
        Assert.DoesNotMatch("mistyped", string.Join('\n', host.Log.Lines));
    }

    [Fact]
    public async Task After_a_restart_the_last_good_value_comes_from_the_history()
    {
        using TemporaryFolder folder = new();
        await using (TestHost before = await TestHost.StartAsync(folder))
        {
            foreach (string value in (string[])["5", "7", "ten", "eleven"])
                await before.Store.PutAsync("settings/Shop/Max", value);
            await before.Store.PutAsync("settings/Shop/Min", "never good");
        }

        await using TestHost host = await StartAsync(folder);
        await PutAsync(host, ("Shop/Title", "Open"));

        Shop shop = host.Services.GetRequiredService<IOptions<Shop>>().Value;
        Assert.Equal((0, 7, "Open"), (shop.Min, shop.Max, shop.Title));
        Assert.Equal(2, Refusals(host).Count());
    }

    [Theory]
    [InlineData("7 ten", 7)]
    [InlineData("7 a b c d e f g h i j", 7, Traits = ["Category", "Long"])]
    [InlineData("7 delete ten", 0)]
    public async Task A_good_value_that_arrives_in_a_batch_with_bad_values_is_kept(string writes, int expected)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        await PutAsync(host, ("Shop/Max", "5"));

        await using (await HoldAsync(host))
        {
            foreach (string value in writes.Split(' '))
            {
                await host.Store.TransactAsync(
                    Transaction.Always(value == "delete" ? Operation.Delete("settings/Shop/Max") : Operation.Put("settings/Shop/Max", value)));
            }
        }
        await PutAsync(host);

        Assert.Equal(expected, Monitor(host).CurrentValue.Max);
    }

    [Long]
    [Fact]
    public async Task A_new_replica_has_the_last_good_value_when_it_is_first_ready()
    {
        using TemporaryFolder one = new(), two = new(), three = new();
        string peers = string.Join(',', FreePorts.Pick(3));
        await using (TestHost alone = await TestHost.StartAsync(one))
        {
            await alone.Store.PutAsync("settings/Shop/Max", "7");
            await alone.Store.PutAsync("settings/Shop/Max", "abc");
        }
        await using TestHost first = await StartReplicaAsync(one, 0);
        await Until.True(() => IsReadyAsync(first), "the first is ready");

        await using TestHost second = await StartReplicaAsync(two, 1);
        await using TestHost third = await StartReplicaAsync(three, 2);

        foreach (TestHost host in (TestHost[])[second, third])
        {
            await Until.True(() => IsReadyAsync(host), "the new one is ready");
            Assert.Equal(7, Monitor(host).CurrentValue.Max);
        }

        Task<TestHost> StartReplicaAsync(TemporaryFolder folder, int at) => StartAsync(folder, new()
        {
            ["RaftKv:Peers"] = peers, ["RaftKv:Listen"] = peers.Split(',')[at], ["RaftKv:TickInterval"] = "00:00:00.05",
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Readiness_waits_for_live_settings_only_at_startup_and_ignores_bad_ones(bool isDeletion)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        await PutAsync(host, ("Shop/Title", "Old"), ("Shop/Min", "never good"));

        await using (await HoldAsync(host))
        {
            await host.Store.TransactAsync(
                Transaction.Always(isDeletion ? Operation.Delete("settings/Shop/Title") : Operation.Put("settings/Shop/Title", "New")));
            await host.Store.PutAsync("elsewhere", "");
            await Until.True(() => host.Store.Status.IsReady, "the store is ready");
            Assert.False(await IsReadyAsync(host));
        }

        await Until.True(() => IsReadyAsync(host), "it is ready");
        Assert.Equal(isDeletion ? null : "New", Monitor(host).CurrentValue.Title);
        await using (await HoldAsync(host))
            Assert.True(await IsReadyAsync(host));
    }

    [Fact]
    public async Task A_service_that_reads_the_configuration_at_its_start_sees_no_live_setting()
    {
        using TemporaryFolder folder = new();
        await using (TestHost before = await TestHost.StartAsync(folder))
            await before.Store.PutAsync("settings/Port", "http");

        await using TestHost host = await TestHost.StartAsync(folder, static builder =>
        {
            builder.AddRaftKv().AddLiveConfiguration(builder.Configuration);
            builder.Services.AddHostedService<Listener>();
        });

        await Until.True(() => host.Services.GetRequiredService<IConfiguration>()["Port"] == "http", "the settings are there");
    }

    [Fact]
    public async Task Values_that_are_valid_only_in_combination_are_applied_together()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        await PutAsync(host, ("Shop/Min", "50"));
        Assert.Equal(0, Monitor(host).CurrentValue.Min);

        await PutAsync(host, ("Shop/Max", "55"), ("Logging/LogLevel/Default", "loud"));

        Assert.Equal((50, 55), (Monitor(host).CurrentValue.Min, Monitor(host).CurrentValue.Max));
    }

    [Fact]
    public async Task A_value_that_makes_a_listener_throw_is_rolled_back()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        int port = 0;
        using IDisposable listener = ChangeToken.OnChange(configuration.GetReloadToken, () => port = configuration.GetValue<int>("Port"));
        await PutAsync(host, ("Port", "80"));

        await PutAsync(host, ("Port", "http"), ("Shop/Title", "New"));

        Assert.Equal((80, "80", "New"), (port, configuration["Port"], configuration["Shop:Title"]));
        Assert.Contains("settings/Port", Assert.Single(Refusals(host)), StringComparison.Ordinal);
        ConcurrentQueue<string?> seen = new();
        using IDisposable witness = ChangeToken.OnChange(configuration.GetReloadToken, () => seen.Enqueue(configuration["Port"]));
        await PutAsync(host, ("Port", "https"));
        Assert.DoesNotContain("http", seen);
        Assert.Equal("80", configuration["Port"]);
    }

    [Fact]
    public async Task A_listener_that_always_throws_does_not_block_settings()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        Monitor(host).OnChange(static _ => throw new InvalidOperationException("A bug."));

        await PutAsync(host, ("Shop/Max", "8"));

        Assert.Equal(8, Monitor(host).CurrentValue.Max);
        Assert.Empty(Refusals(host));
        Assert.Contains(host.Log.Lines, static line => line.Contains("regardless of the settings", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_last_write_wins_among_keys_that_differ_only_in_case()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await StartAsync(folder);
        await PutAsync(host, ("shop/title", "first"));

        await PutAsync(host, ("Shop/Title", "second"));
        Assert.Equal("second", Monitor(host).CurrentValue.Title);

        await host.Store.DeleteAsync("settings/Shop/Title");
        await PutAsync(host);
        Assert.Equal("first", Monitor(host).CurrentValue.Title);
    }

    private static IOptionsMonitor<Shop> Monitor(TestHost host) => host.Services.GetRequiredService<IOptionsMonitor<Shop>>();

    private static IEnumerable<string> Refusals(TestHost host) =>
        host.Log.Lines.Where(static line => line.Contains("cannot be used", StringComparison.Ordinal));

    // Writes at one revision, and returns when the application has dealt with that: then it shows a later write.
    private static async Task PutAsync(TestHost host, params (string Name, string Value)[] settings)
    {
        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        CancellationToken stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        await host.Store.TransactAsync(Transaction.Always([.. settings.Select(static pair => Operation.Put($"settings/{pair.Name}", pair.Value))]));
        for (int i = 0; i < 2; i++)
        {
            string mark = $"{Guid.NewGuid()}";
            await host.Store.PutAsync("settings/Mark", mark);
            await Until.True(() => configuration["Mark"] == mark || stopping.IsCancellationRequested, "the settings are there");
        }
        Assert.False(stopping.IsCancellationRequested);
    }

    // Keeps the application in a listener, so that what is written meanwhile waits for it.
    private static async Task<IAsyncDisposable> HoldAsync(TestHost host)
    {
        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        string mark = $"{Guid.NewGuid()}";
        Hold hold = new();
        // Disposing of a listener would wait for its call.
        _ = ChangeToken.OnChange(configuration.GetReloadToken, () =>
        {
            if (configuration["Mark"] == mark)
                hold.Enter();
        });
        await host.Store.PutAsync("settings/Mark", mark);
        await Until.True(() => hold.IsEntered, "the listener is called");
        return hold;
    }

    private static async Task<bool> IsReadyAsync(TestHost host) => HealthStatus.Healthy
        == (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(static check => check.Tags.Contains("ready"))).Status;

    private static Task<TestHost> StartAsync(TemporaryFolder root, Dictionary<string, string?>? own = null) => TestHost.StartAsync(root, builder =>
    {
        builder.Configuration.AddInMemoryCollection(own);
        builder.Services.AddHealthChecks().AddRaftKv();
        builder.AddRaftKv().AddLiveConfiguration(builder.Configuration);
        builder.Logging.AddConfiguration(builder.Configuration.GetSection("Logging"));
        builder.Services.AddOptions<Shop>().BindConfiguration("Shop").Validate(static shop => shop.Max >= shop.Min && shop.Max - shop.Min <= 10);
    });

    private sealed class Hold : IAsyncDisposable
    {
        private readonly TaskCompletionSource _entered = new();
        private readonly TaskCompletionSource _released = new();

        public bool IsEntered => _entered.Task.IsCompleted;

        public void Enter()
        {
            _entered.TrySetResult();
            _released.Task.Wait(TimeSpan.FromMinutes(1));
        }

        public ValueTask DisposeAsync()
        {
            _released.SetResult();
            return ValueTask.CompletedTask;
        }
    }

    private sealed class Listener(IKeyValueStore store, IConfiguration configuration) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await store.PutAsync("started", "", cancellationToken: cancellationToken);
            _ = configuration.GetValue<int>("Port");
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class Shop
    {
        public int Min { get; set; }

        public int Max { get; set; }

        public string? Title { get; set; }
    }
}
