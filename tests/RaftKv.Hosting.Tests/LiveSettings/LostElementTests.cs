using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Settings that would reach the options only in part, without an error.</summary>
public sealed class LostElementTests
{
    [Theory]
    [InlineData("Pools/0/Size=-1", "Pools/0/Size.*is negative")]
    [InlineData("Named/a/Size=-1", "Named/a/Size.*is negative")]
    [InlineData("Servers/0/Port=70000", "Servers/0/Port.*is too high")]
    [InlineData("Servers/0/Port", "Servers/0/Port.*parameter")]
    public async Task A_change_that_makes_the_binder_drop_an_element_is_refused_until_it_is_corrected(string edit, string warning)
    {
        const string Valid = "Pools/0/Size=1 Named/a/Size=2 Servers/0/Host=a,Servers/0/Port=80";
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, Valid, "Farm/");
        await using SettingsReplica running = await StartAsync(store, AddFarm);

        await running.EditAsync($"{edit} Name=later", "Farm/");
        await using SettingsReplica started = await StartAsync(store, AddFarm);

        foreach (SettingsReplica replica in (SettingsReplica[])[running, started])
        {
            Assert.Equal("later: 1; 2; a:80", replica.Monitor<FarmOptions>().CurrentValue.ToString());
            Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
            Assert.Matches(warning, Assert.Single(replica.Logged(84)));
        }
        await running.EditAsync(Valid, "Farm/");
        Assert.Equal(HealthStatus.Healthy, await running.CheckHealthAsync());
    }

    [Fact]
    public async Task A_record_applies_when_its_last_required_key_arrives_and_can_be_deleted_whole()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(store, AddFarm);

        await replica.EditAsync("Servers/0/Host=a Servers/0/Port=80 Servers/1/Port=81 Servers/1/Host=b Servers/0/Port Servers/0/Host", "Farm/");

        Assert.Equal(": ; ; b:81", replica.Monitor<FarmOptions>().CurrentValue.ToString());
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
    }

    [Fact]
    public async Task An_element_that_the_application_already_loses_blocks_nothing_and_excuses_no_second_one()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(store, static builder =>
        {
            builder.Configuration.AddInMemoryCollection([new("Farm:Pools:0:Size", "-1")]);
            AddFarm(builder);
        });

        await replica.EditAsync("Pools/1/Size=5", "Farm/");
        Assert.Equal(HealthStatus.Healthy, await replica.CheckHealthAsync());
        await replica.EditAsync("Pools/1/Size=-1", "Farm/");

        Assert.Equal(": 5; ; ", replica.Monitor<FarmOptions>().CurrentValue.ToString());
        Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_exception_that_the_application_catches_every_time_or_only_once_blocks_nothing(bool everyTime)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        int namedCount = 0;
        await using SettingsReplica replica = await StartAsync(store, builder => builder.Services.AddOptions<FarmOptions>().BindConfiguration("Farm")
            .PostConfigure(farm =>
            {
                if (everyTime || (farm.Name is not null && Interlocked.Increment(ref namedCount) == 1))
                    _ = Record.Exception(static void () => throw new IOException($"{Guid.NewGuid()} is missing."));
            }));

        await replica.EditAsync("Name=first Pools/0/Size=1", "Farm/");

        Assert.Equal("first: 1; ; ", replica.Monitor<FarmOptions>().CurrentValue.ToString());
        Assert.Empty(replica.Logged(84));
    }

    [Fact]
    public async Task A_bad_element_is_refused_also_while_the_options_lack_a_required_setting()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using SettingsReplica replica = await StartAsync(store, static builder =>
            builder.Services.AddOptions<FarmOptions>().BindConfiguration("Farm").Validate(static farm => farm.Name is not null));

        await replica.EditAsync("Servers/0/Host=a,Servers/0/Port=80 Servers/0/Port Name=last", "Farm/");

        Assert.Equal("last: ; ; a:80", replica.Create<FarmOptions>().ToString());
        Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
    }

    [Fact]
    public async Task A_value_that_is_not_UTF8_is_refused()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Name=caf\uFFFD", "Farm/");
        await using SettingsReplica running = await StartAsync(store, AddFarm);

        await store.PutAsync("settings/Farm/Name", new byte[] { 0x63, 0x61, 0x66, 0xE9, 0x73 });
        await running.EditAsync("Pools/0/Size=1", "Farm/");
        await using SettingsReplica started = await StartAsync(store, AddFarm);

        foreach (SettingsReplica replica in (SettingsReplica[])[running, started])
        {
            Assert.Equal("caf\uFFFD: 1; ; ", replica.Monitor<FarmOptions>().CurrentValue.ToString());
            Assert.Matches("Farm/Name.*not UTF-8", Assert.Single(replica.Logged(84)));
        }
    }

    private static void AddFarm(HostApplicationBuilder builder) => builder.Services.AddOptions<FarmOptions>().BindConfiguration("Farm");

    private sealed class FarmOptions
    {
        public string? Name { get; set; }

        public List<Pool> Pools { get; } = [];

        public Dictionary<string, Pool> Named { get; } = [];

        public Server[] Servers { get; set; } = [];

        public override string ToString() => $"{Name}: {string.Join(',', Pools.Select(static pool => pool.Size))}; "
            + $"{string.Join(',', Named.Values.Select(static pool => pool.Size))}; "
            + string.Join(',', Servers.Select(static server => $"{server.Host}:{server.Port}"));
    }

    private sealed class Pool
    {
        public int Size
        {
            get;
            set => field = value >= 0 ? value : throw new ArgumentException("The size is negative.");
        }
    }

    private sealed record Server(int Port, string Host)
    {
        public int Port { get; } = Port <= ushort.MaxValue ? Port : throw new ArgumentException("The port is too high.");
    }
}
