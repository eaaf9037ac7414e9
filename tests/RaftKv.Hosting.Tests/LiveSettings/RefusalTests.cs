using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>What a running replica refuses, and how it reports that.</summary>
public sealed class RefusalTests
{
    [Theory]
    [InlineData("Pool", "Max=100")]
    [InlineData("", "Max=100")]
    [InlineData("Pool", "Min=50")]
    public async Task A_value_that_a_listener_refused_is_tried_again_when_it_or_its_section_is_written(string section, string edit)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica =
            await StartAsync(store, builder => builder.Services.AddOptions<PoolOptions>().BindConfiguration(section));
        string path = $"{section}/".TrimStart('/');
        int limit = 10;
        replica.Monitor<PoolOptions>().OnChange((pool, _) => ArgumentOutOfRangeException.ThrowIfGreaterThan(pool.Min, limit));
        await replica.EditAsync("Min=50", path);
        limit = 100;
        await replica.EditAsync("Other/Key=1");
        Assert.Equal(0, replica.Create<PoolOptions>().Min);

        await replica.EditAsync(edit, path);

        Assert.Equal(50, replica.Create<PoolOptions>().Min);
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
    }

    [Theory]
    [InlineData(1, "Min=2", HealthStatus.Healthy)]
    [InlineData(2, "Min=1", HealthStatus.Degraded)]
    public async Task A_value_that_makes_a_listener_throw_is_tried_once_more(int failures, string expected, HealthStatus health)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Pool/Min=1");
        await using SettingsReplica replica =
            await StartAsync(store, static builder => builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool"));
        int calls = 0;
        replica.Monitor<PoolOptions>().OnChange((pool, _) => Assert.False(pool.Min == 2 && ++calls <= failures));

        // The value must arrive alone, because the search among several changes tries it again anyway.
        await WriteAsync(store, "Pool/Min=2");
        await Until.True(() => calls > 0, "the listener is called");
        await replica.EditAsync("");

        Assert.Equal((expected, health), (replica.Describe("Pool"), await replica.CheckHealthAsync()));
    }

    [Fact]
    public async Task A_tenant_that_a_listener_refuses_costs_no_other_tenant()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(
            store, static builder => builder.Services.AddOptions<AppOptions>().BindConfiguration("App").Validate(app => app.IsValid()));
        replica.Monitor<AppOptions>().OnChange(static (app, _) => Assert.DoesNotContain("b", app.Tenants.Keys));

        await replica.EditAsync(string.Join(' ', "abcde".Select(static id => $"{id}/Plan=p,{id}/Region=r,{id}/Seats=1")), "App/Tenants/");

        Assert.Equal(["a", "c", "d", "e"], replica.Create<AppOptions>().Tenants.Keys);
    }

    [Fact]
    public async Task Required_keys_arrive_one_at_a_time_beside_options_that_always_fail()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(store, static builder =>
        {
            builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool")
                .PostConfigure(pool => throw new InvalidOperationException($"{pool.Min}"));
            builder.Services.AddOptions<SmtpOptions>().BindConfiguration("Smtp").ValidateDataAnnotations().Validate(smtp => smtp.User is not null);
        });

        await replica.EditAsync("Smtp/User=ada");
        Assert.Equal(("User=ada", HealthStatus.Degraded), (replica.Describe("Smtp"), await replica.CheckHealthAsync()));
        Assert.Matches("SmtpOptions.*Host field is required", Assert.Single(replica.Logged(380)));
        await replica.EditAsync("Smtp/Host=a");
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
        await replica.EditAsync("Pool/Min=1,Smtp/Port=2");

        Assert.Equal(("Host=a,Port=2,User=ada", "Min=1"), (replica.Describe("Smtp"), replica.Describe("Pool")));
        Assert.Empty(replica.Logged(84));
    }

    [Fact]
    public async Task A_message_loses_the_values_that_it_quotes_but_not_words_that_equal_a_value()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(store, static builder => builder.Services.AddOptions<SmtpOptions>()
            .BindConfiguration("Smtp").ValidateDataAnnotations()
            .PostConfigure(smtp => _ = smtp.Port == 1 ? throw new InvalidOperationException($"{smtp.User} at {smtp.Host}.") : 0));
        await replica.EditAsync("Smtp/Host=hidden,Smtp/User=65535,Grid/SortBy=Port");

        await replica.EditAsync("Smtp/Port=70000");
        await replica.EditAsync("Smtp/Port=1");

        Assert.Matches("field Port must be between 1 and 65535", replica.Logged(84)[0]);
        Assert.EndsWith(": *** at ***.", replica.Logged(84)[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_prefix_without_its_last_slash_causes_one_warning()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Pool/Min=1 Pool/Max=2");

        await using SettingsReplica replica = await StartAsync(store, static _ => { }, "settings");
        await WriteAsync(store, "Pool/Min=3");
        await Until.True(() => replica.Configuration[":Pool:Min"] == "3", "the change is there");

        Assert.Matches("settings/Pool/M.*slash", Assert.Single(replica.Logged(381)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Options_may_depend_on_a_service_that_is_only_disposed_asynchronously(bool throws)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        AsyncService service = new(throws);
        await using SettingsReplica replica = await StartAsync(store, builder => builder.Services.AddTransient(_ => service)
            .AddOptions<PoolOptions>().BindConfiguration("Pool").Configure<AsyncService>((_, _) => { }));

        await replica.EditAsync("Pool/Min=1");

        Assert.Equal(("Min=1", true, throws ? 1 : 0), (replica.Describe("Pool"), service.IsDisposed, replica.Logged(382).Length));
    }

    [Fact]
    public async Task A_setting_from_a_file_with_a_byte_order_mark_applies()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Pool/Min=\uFEFF7\r\n");

        await using SettingsReplica replica =
            await StartAsync(store, static builder => builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool"));

        Assert.Equal(7, replica.Create<PoolOptions>().Min);
    }

    private sealed class AsyncService(bool throws) : IAsyncDisposable
    {
        public bool IsDisposed { get; private set; }

        public ValueTask DisposeAsync()
        {
            IsDisposed = true;
            return throws ? ValueTask.FromException(new IOException("A bug.")) : ValueTask.CompletedTask;
        }
    }
}
