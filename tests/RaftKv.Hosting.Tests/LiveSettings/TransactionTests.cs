using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using static RaftKv.Hosting.Tests.LiveSettings.SettingsReplica;

namespace RaftKv.Hosting.Tests.LiveSettings;

/// <summary>Transactions that write several settings, of which one is invalid.</summary>
public sealed class TransactionTests
{
    private const string Old = "Host=old,Port=1,User=ada";

    [Theory]
    [InlineData("Host=new,Port=2x", Old)]
    [InlineData("Host=new,Port=0", Old)]
    [InlineData("User,Port=2x", Old)]
    [InlineData("Host,Port=2", Old)]
    [InlineData("Host=new,Port=2x Port=3x", Old)]
    [InlineData("Host=new,Port=2x Host=newer,Port=3x", Old)]
    [InlineData("Host=new,Port=2x User=bob,Port=3x", Old)]
    [InlineData("Host=,Port=2x,User=bob Port=2", Old)]
    [InlineData("Host=new,Port=2x User=bob", "Host=old,Port=1,User=bob")]
    [InlineData("Host=new,Port=2 Port=3x", "Host=new,Port=2,User=ada")]
    [InlineData("Host=new,Port=2x Port=2", "Host=new,Port=2,User=ada")]
    [InlineData("Host=new,Port=2x Port=1", "Host=new,Port=1,User=ada")]
    [InlineData("Host=new,Port=2x Port", "Host=new,User=ada")]
    [InlineData("Host=new,Port=2x Port=2 Port=3x", "Host=new,Port=2,User=ada")]
    public async Task Options_hold_back_a_transaction_until_its_bad_value_is_corrected(string edits, string expected)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, Old, "Smtp/");
        await using SettingsReplica running = await StartAsync(store, AddOptions);
        ConcurrentQueue<string> seen = new();
        running.Monitor<SmtpOptions>().OnChange((smtp, _) => seen.Enqueue($"{smtp.Host}:{smtp.Port}"));

        foreach (string edit in edits.Split(' '))
            await running.EditAsync(edit, "Smtp/");
        await using SettingsReplica started = await StartAsync(store, AddOptions);

        Assert.Equal((expected, expected), (running.Describe("Smtp"), started.Describe("Smtp")));
        Assert.True(expected.StartsWith("Host=new", StringComparison.Ordinal) || seen.All(static address => address == "old:1"));
    }

    [Fact]
    public async Task Other_options_apply_their_part_and_the_log_names_only_the_bad_key()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, Old, "Smtp/");
        await using SettingsReplica running = await StartAsync(store, AddOptions);

        await running.EditAsync("Smtp/Host=new,Smtp/Port=2x,Pool/Min=1,Pool/Max=2");
        await using SettingsReplica started = await StartAsync(store, AddOptions);

        foreach (SettingsReplica replica in (SettingsReplica[])[running, started])
        {
            Assert.Equal((Old, "Max=2,Min=1"), (replica.Describe("Smtp"), replica.Describe("Pool")));
            Assert.Matches("settings/Smtp/Port.*transaction", Assert.Single(replica.Logged(84)));
            Assert.Equal(HealthStatus.Degraded, await replica.CheckHealthAsync());
        }
    }

    [Fact]
    public async Task After_a_compaction_a_new_replica_has_the_defaults_for_the_whole_transaction()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, "Min=1,Max=5 Min=2,Max=6x !", "Pool/");

        await using SettingsReplica replica = await StartAsync(store, AddOptions);
        Assert.Empty(replica.Describe("Pool"));
        await replica.EditAsync("Pool/Max=6");

        Assert.Equal("Max=6,Min=2", replica.Describe("Pool"));
    }

    [Theory]
    [InlineData("a/Seats=2,b/Seats=0", "a1 b1 c1")]
    [InlineData("a/Seats=2,b/Seats=0 b/Seats=-1 c/Seats=3", "a1 b1 c3")]
    [InlineData("a/Seats=2,b/Seats=0 a/Seats=0", "a1 b1 c1")]
    [InlineData("a/Seats=0 b/Seats=0 c/Seats=3", "a1 b1 c3")]
    [InlineData("b/Seats=0 !", "a1 c1")]
    public async Task A_transaction_spans_the_sections_of_its_options_and_a_later_mistake_does_not_undo_it(string edits, string expected)
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, string.Join(',', "abc".Select(static id => $"{id}/Plan=p,{id}/Region=r,{id}/Seats=1")), "App/Tenants/");
        await WriteAsync(store, edits, "App/Tenants/");

        await using SettingsReplica replica = await StartAsync(store, AddOptions);

        Assert.Equal(expected, string.Join(' ', replica.Create<AppOptions>().Tenants.Select(static pair => $"{pair.Key}{pair.Value.Seats}")));
    }

    [Fact]
    public async Task A_listener_that_refuses_a_value_never_sees_a_part_of_its_transaction()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await WriteAsync(store, Old, "Smtp/");
        await using SettingsReplica replica = await StartAsync(store, AddOptions);
        ConcurrentQueue<string> seen = new();
        replica.Monitor<SmtpOptions>().OnChange((smtp, _) =>
        {
            seen.Enqueue($"{smtp.Host}:{smtp.Port}");
            ArgumentOutOfRangeException.ThrowIfGreaterThan(smtp.Port, 100);
        });

        await replica.EditAsync("Host=new,Port=200", "Smtp/");
        await replica.EditAsync("Port=300", "Smtp/");
        Assert.Equal(Old, replica.Describe("Smtp"));
        Assert.Contains("must be less than", replica.Logged(84)[0], StringComparison.Ordinal);
        await replica.EditAsync("Port=2", "Smtp/");

        Assert.Equal("Host=new,Port=2,User=ada", replica.Describe("Smtp"));
        Assert.Subset(new HashSet<string> { "old:1", "new:200", "new:300", "new:2" }, seen.ToHashSet());
    }

    private static void AddOptions(HostApplicationBuilder builder)
    {
        builder.Services.AddOptions<SmtpOptions>().BindConfiguration("Smtp").ValidateDataAnnotations();
        builder.Services.AddOptions<PoolOptions>().BindConfiguration("Pool");
        builder.Services.AddOptions<AppOptions>().BindConfiguration("App").Validate(static app => app.IsValid());
    }
}
