using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Primitives;
using RaftKv.Client;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Replicas that start while the store has invalid settings.</summary>
public sealed class RestartTests
{
    private int _trials;

    [Theory, Slow]
    [InlineData(10, "new/Plan=free")]
    [InlineData(10, "t7/Region")]
    [InlineData(500, "new/Plan=free", Traits = ["Category", "Long"])]
    [InlineData(500, "t0/Seats=0", Traits = ["Category", "Long"])]
    [InlineData(500, "t250/Seats=0 t250/Plan=a t250/Plan=b t250/Region=c t250/Plan=d t250/Limit=3 t250/Plan=e", Traits = ["Category", "Long"])]
    public async Task One_bad_key_costs_no_tenant_and_at_most_60_trials(int count, string edits)
    {
        await using KeyValueStore store = await OpenWithTenantsAsync(count);
        await WriteAsync(store, edits, "App/Tenants/");

        await using SettingsReplica replica = await StartAsync(store, AddApp);

        int trials = _trials;
        Assert.Equal(count, replica.Create<AppOptions>().Tenants.Count);
        Assert.Contains(edits.Split('=')[0], Assert.Single(replica.Logged(84)), StringComparison.Ordinal);
        Assert.InRange(trials, 1, 60);
    }

    [Long]
    [Fact]
    public async Task An_old_bad_key_among_500_of_one_section_takes_at_most_60_trials()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, $"t0=5 t0=-1 {string.Join(' ', Enumerable.Range(1, 499).Select(static i => $"t{i}=5"))}", "App/Quotas/");

        await using SettingsReplica replica = await StartAsync(store, AddApp);

        Assert.InRange(_trials, 1, 60);
        Assert.Equal(2500, replica.Create<AppOptions>().Quotas.Values.Sum());
    }

    [Fact]
    public async Task Unaffected_options_apply_before_the_history_is_read()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Smtp/Host=a Smtp/Port=587 Smtp/Port=58x Pool/Min=3");
        string? minDuringSearch = null;

        await using SettingsReplica replica = await StartAsync(store, builder =>
        {
            AddSmtp(builder);
            string? min = null;
            _ = ChangeToken.OnChange(((IConfiguration)builder.Configuration).GetReloadToken, () => min = builder.Configuration["Pool:Min"]);
            builder.Services.PostConfigure<SmtpOptions>(smtp => minDuringSearch ??= smtp.Port == 587 ? min ?? "none" : null);
        });

        Assert.Equal(("3", "Host=a,Port=587"), (minDuringSearch, replica.Describe("Smtp")));
    }

    [Long, Slow]
    [Fact]
    public async Task Many_refused_tenants_share_one_budget_and_cost_no_other_section_its_values()
    {
        await using KeyValueStore store = await OpenWithTenantsAsync(300);
        await WriteAsync(store, "App/Tenants/t7/Limit=1 App/Tenants/t299/Limit=1 Pool/Max=50 Pool/Max=5x Smtp/Host=a Smtp/Port=587 Smtp/Host");
        Interposed observed = new(store);
        int historyReads = 0;

        await using SettingsReplica replica = await StartAsync(observed, builder =>
        {
            AddSmtp(builder);
            builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool");
            builder.Services.AddOptions<AppOptions>().BindConfiguration("App").Validate(app => app.Tenants.Values.All(tenant => tenant.Limit > 0));
            observed.Before = _ => Task.FromResult(Interlocked.Increment(ref historyReads));
        });

        Assert.Equal(["t299", "t7"], replica.Create<AppOptions>().Tenants.Keys);
        Assert.Equal(("Max=50", "Host=a,Port=587"), (replica.Describe("Pool"), replica.Describe("Smtp")));
        Assert.InRange(historyReads, 1, 450);
    }

    [Fact]
    public async Task Valid_settings_take_one_trial_and_no_read_of_the_history()
    {
        await using KeyValueStore store = await OpenWithTenantsAsync(10);
        await WriteAsync(store, "t1/Seats=0 t1/Seats=2", "App/Tenants/");
        Interposed observed = new(store);

        await using SettingsReplica replica = await StartAsync(observed, AddApp);

        Assert.Equal(1, _trials);
        // The second read is the test's check for readiness.
        Assert.Equal(["RangeHere", "RangeHere"], observed.Calls.Where(static call => call != "Watch"));
    }

    [Theory]
    [InlineData("Host=a Port=587 Port=58x", "Host=a,Port=587")]
    [InlineData("Port=587 Port=58x Host=a", "Host=a,Port=587")]
    [InlineData("Port=587 Port=0 Host=a Host=b", "Host=b,Port=587")]
    [InlineData("Port=587 Host=a Host", "Host=a,Port=587")]
    [InlineData("Host=a User=b ! Host", "Host=a,User=b")]
    public async Task Options_that_need_the_store_get_their_last_good_values_in_one_notification(string edits, string expected)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, edits, "Smtp/");
        int notifications = 0;

        await using SettingsReplica replica = await StartAsync(store, builder =>
        {
            AddSmtp(builder);
            _ = ChangeToken.OnChange(((IConfiguration)builder.Configuration).GetReloadToken, () => notifications++);
        });

        Assert.Equal((expected, 1), (replica.Describe("Smtp"), notifications));
        Assert.NotNull(replica.Monitor<SmtpOptions>().CurrentValue.Host);
        Assert.Matches("last good value stays", Assert.Single(replica.Logged(84)));
        Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
    }

    [Long]
    [Fact]
    public async Task A_client_finds_the_last_good_values_in_the_servers_history()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Host=a Port=587 ! Port=58x Host", "Smtp/");
        await store.PutAsync("elsewhere", "");
        await using EtcdPort port = await EtcdPort.OpenAsync(store);
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = Until.WaitLimit });

        await using SettingsReplica replica = await StartAsync(client, AddSmtp);

        Assert.Equal("Host=a,Port=587", replica.Describe("Smtp"));
    }

    [Long]
    [Fact]
    public async Task Valid_settings_apply_while_the_history_cannot_be_read()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Host=a Port=587 Port=58x", "Smtp/");
        Interposed failing = new(store);

        await using SettingsReplica replica = await StartAsync(failing, builder =>
        {
            AddSmtp(builder);
            // Only the background reads that follow a trial fail, because the test's own reads use this store too.
            bool hasTried = false;
            builder.Services.PostConfigure<SmtpOptions>(_ => hasTried = true);
            failing.Before = call => hasTried && Activity.Current?.OperationName == "raftkv.background" && builder.Configuration["Smtp:Host"] is null
                ? Interposed.NoLeader(call)
                : Task.CompletedTask;
        });

        Assert.Matches("default applies.*last good value", string.Concat(replica.Logged(84)));
        Assert.Equal("Host=a,Port=587", replica.Describe("Smtp"));
    }

    [Fact]
    public async Task The_last_good_value_is_found_100_versions_back()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, $"Host=a Port=587 {string.Join(' ', Enumerable.Range(1, 100).Select(static i => $"Port=-{i}"))}", "Smtp/");

        await using SettingsReplica replica = await StartAsync(store, AddSmtp);

        Assert.Equal("Host=a,Port=587", replica.Describe("Smtp"));
    }

    [Theory]
    [InlineData("Max=100 Min=5 Max=2", "Max=100,Min=5")]
    [InlineData("Max=100 Min=50 Max=x", "Max=100,Min=50")]
    [InlineData("Min=50 Max=100 Max", "Max=100,Min=50")]
    public async Task Of_two_conflicting_values_the_later_one_is_refused(string edits, string expected)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, edits, "Pool/");

        await using SettingsReplica replica = await StartAsync(
            store, static builder => builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool").Validate(pool => pool.Min <= pool.Max));

        Assert.Equal(expected, replica.Describe("Pool"));
    }

    [Fact]
    public async Task After_a_compaction_the_log_says_that_the_default_applies()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Max=587 Max=58x !", "Pool/");

        await using SettingsReplica replica =
            await StartAsync(store, static builder => builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool"));

        Assert.Equal(10, replica.Create<PoolOptions>().Max);
        Assert.Matches("Pool/Max.*default applies", Assert.Single(replica.Logged(84)));
    }

    [Theory]
    [InlineData("a/Plan=free t4x/Plan=free z/Seats=0")]
    [InlineData("a/Plan=free t4x/Plan=free z/Seats=0 !")]
    public async Task Bad_tenants_cost_no_other_tenant_in_options_that_need_the_store(string edits)
    {
        await using KeyValueStore store = await OpenWithTenantsAsync(10);
        await WriteAsync(store, "App/Name=shop");
        await WriteAsync(store, edits, "App/Tenants/");

        await using SettingsReplica replica = await StartAsync(store, static builder => builder.Services.AddOptions<AppOptions>()
            .BindConfiguration("App").Validate(app => app.Name is not null && app.Tenants.Count > 0 && app.IsValid()));

        Assert.Equal((10, 3), (replica.Create<AppOptions>().Tenants.Count, replica.Logged(84).Length));
    }

    [Theory]
    [InlineData("70 80 http")]
    [InlineData("70 80 ftp http")]
    public async Task A_listener_that_refuses_a_value_sees_nothing_older_than_the_last_good_one(string values)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, string.Join(' ', values.Split(' ').Select(static value => $"Web/Port={value}")));
        ConcurrentQueue<string?> seen = new();

        await using SettingsReplica replica = await StartAsync(store, builder => _ = ChangeToken.OnChange(
            ((IConfiguration)builder.Configuration).GetReloadToken,
            () =>
            {
                seen.Enqueue(builder.Configuration["Web:Port"]);
                _ = builder.Configuration.GetValue<int>("Web:Port");
            }));

        Assert.Equal("80", replica.Configuration["Web:Port"]);
        Assert.Equal(values.Split(' ')[1..], seen.OfType<string>().Distinct().Reverse());
    }

    [Fact]
    public async Task A_required_key_that_has_moved_to_another_prefix_does_not_come_back()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "own/Smtp/Port=587 own/Smtp/Host=old own/Smtp/Host");
        await using SettingsReplica replica = await StartAsync(
            store,
            static builder =>
            {
                AddSmtp(builder);
                new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration, "settings/own/");
            },
            "settings/shared/");

        await WriteAsync(store, "shared/Smtp/Host=new");

        await Until.True(() => replica.Configuration["Smtp:Host"] == "new", "the deletion applies");
        await Until.True(async () => await replica.CheckHealthAsync() == HealthStatus.Healthy, "nothing is refused");
    }

    private static async Task<KeyValueStore> OpenWithTenantsAsync(int count)
    {
        KeyValueStore store = await TestHost.OpenStoreAsync();
        for (int i = 0; i < count; i++)
            await WriteAsync(store, "Plan=gold Region=eu Seats=5", $"App/Tenants/t{i}/");
        return store;
    }

    private static void AddSmtp(HostApplicationBuilder builder) =>
        builder.Services.AddOptions<SmtpOptions>().BindConfiguration("Smtp").ValidateDataAnnotations();

    private void AddApp(HostApplicationBuilder builder) =>
        builder.Services.AddOptions<AppOptions>().Configure(_ => _trials++).BindConfiguration("App").Validate(static app => app.IsValid());
}
